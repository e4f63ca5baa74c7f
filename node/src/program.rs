//! The `stint` program: parses the arguments, loads the configuration, runs the command and returns its exit code.

mod allocator;
mod cluster;
mod demo;
mod doctor;

use std::fs::File;
use std::io::{IsTerminal as _, Seek as _, SeekFrom, Write as _};
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::Context as _;
use stint_api::http;
pub use stint_api::http::Manual;
use stint_cli::args::{
    AllocatorArgs, ClientArgs, Command, ConfigCommand, CreateKeyArgs, DevArgs, Invocation, KeysCommand, MoveArgs,
    ServeArgs, Target,
};
use stint_cli::client::{
    Connection, Console, run_domains, run_healthcheck, run_ids, run_keys, run_links, run_namespaces, run_patterns,
    run_pools,
};
use stint_config::{
    ClientEnvironment, ConfigError, Disk, EXIT_USAGE, Flag, Inputs, Loaded, Role, WebUrl, client_environment, load,
    unicode_variables,
};
use stint_model::ports::clock::SystemClock;
use stint_model::ports::entropy::OsEntropy;
use stint_model::release;
use stint_service::access::keys_file::KeysFile;
use stint_tasks::lifecycle::Signals;
use stint_telemetry::log::{self, print_error};
use stint_telemetry::traces::Traces;

use crate::app::{
    DevNode, MigrateReport, Move, Runtime, WrongSetting, check_start, migrate_database, start_dev, start_serve,
};

/// Runs the program with the arguments and environment of this process.
pub fn main(manual: Manual) -> ExitCode {
    let invocation = match Invocation::parse(std::env::args_os()) {
        Ok(invocation) => invocation,
        Err(error) => {
            // If printing fails, there is no other way to report the error.
            let _ = error.print();
            return ExitCode::from(error.exit_code());
        }
    };
    let code = run(invocation, manual).unwrap_or_else(|error| {
        print_error(&format!("stint: {error:#}"));
        if error.is::<WrongSetting>() { ExitCode::from(EXIT_USAGE) } else { ExitCode::FAILURE }
    });
    log::flush();
    code
}

fn run(invocation: Invocation, manual: Manual) -> anyhow::Result<ExitCode> {
    let config = invocation.config.as_deref();
    match invocation.command {
        Command::Dev(args) => {
            start(checked(config, Role::Dev, &args.flags()), async |loaded| dev(loaded, &args, manual).await)
        }
        Command::Serve(args) => {
            start(checked(config, Role::Serve, &args.flags()), async |loaded| serve(loaded, &args, manual).await)
        }
        Command::Allocator(args) => {
            start(allocator_configuration(config, &args), async |loaded| allocator::run(loaded, &args, manual).await)
        }
        Command::Demo => tokio_runtime()?.block_on(demo::run()),
        Command::Config(ConfigCommand::Show(role)) => match configuration(config, role.get(), &[]) {
            Ok(loaded) => print_output(&loaded.show()),
            Err(code) => Ok(code),
        },
        Command::Config(ConfigCommand::Check(role)) => match checked(config, role.get(), &[]) {
            Ok(loaded) => check_configuration(&loaded, role.get()),
            Err(code) => Ok(code),
        },
        Command::Openapi => print_output(&http::document()),
        Command::Migrate => start(configuration(config, Role::Serve, &[]), migrate),
        Command::Move(args) => {
            start(configuration(config, Role::Serve, &args.flags()), async |loaded| move_to_fleet(loaded, &args).await)
        }
        Command::Doctor(args) => doctor::run(config, &args),
        Command::Healthcheck(args) => Ok(tokio_runtime()?.block_on(run_healthcheck(&args, &mut console()))),
        Command::Links(command) => run_client_command(config, command.client(), async |connection| {
            run_links(&command, connection, &mut console()).await
        }),
        Command::Keys(KeysCommand::Create(CreateKeyArgs { file: Some(file), name, scopes, namespaces, .. })) => {
            let (key, path) = (KeysFile::add(&file, name, scopes, namespaces, &OsEntropy)?, file.display());
            print_error(&format!("added the key's hash to {path}; save the key now, because it can't be shown again"));
            skip_to_end_of_output();
            print_output(&format!("{}\n", key.expose()))
        }
        Command::Keys(command) => run_client_command(config, command.client(), async |connection| {
            run_keys(&command, connection, &mut console()).await
        }),
        Command::Domains(command) => run_client_command(config, command.client(), async |connection| {
            run_domains(&command, connection, &mut console()).await
        }),
        Command::Namespaces(command) => run_client_command(config, command.client(), async |connection| {
            run_namespaces(&command, connection, &mut console()).await
        }),
        Command::Patterns(command) => run_client_command(config, &command.output().client, async |connection| {
            run_patterns(&command, connection, &mut console()).await
        }),
        Command::Ids(args) => run_client_command(config, &args.client, async |connection| {
            run_ids(&args, connection, &mut console()).await
        }),
        Command::Pools(command) => run_client_command(config, &command.output().client, async |connection| {
            run_pools(&command, connection, &mut console()).await
        }),
        Command::Cluster(command) => cluster::run(config, &command),
    }
}

/// `stint config check`: reads the files that a start would read, and prints the warnings that it would log.
fn check_configuration(loaded: &Loaded, role: Role) -> anyhow::Result<ExitCode> {
    let report = check_start(&loaded.config, role)?;
    let of_files = report.warnings.iter().map(ToString::to_string).chain(report.certificate_warnings);
    for warning in loaded.warnings(role).into_iter().chain(of_files) {
        print_error(&format!("warning: {warning}"));
    }
    print_output("ok\n")
}

/// Runs a role with its configuration. If the configuration was refused, returns its exit code.
fn start(
    loaded: Result<Loaded, ExitCode>,
    role: impl AsyncFnOnce(&Loaded) -> anyhow::Result<ExitCode>,
) -> anyhow::Result<ExitCode> {
    match loaded {
        Ok(loaded) => tokio_runtime()?.block_on(role(&loaded)),
        Err(code) => Ok(code),
    }
}

/// Runs a client command with the server that its arguments or the environment name.
fn run_client_command(
    file: Option<&Path>,
    args: &ClientArgs,
    command: impl AsyncFnOnce(&Connection) -> anyhow::Result<ExitCode>,
) -> anyhow::Result<ExitCode> {
    match environment() {
        Ok(environment) => run_with_target(file, args.target(&environment), async |connection: &Connection| {
            command(&connection.with_from_key(environment.from_key)).await
        }),
        Err(code) => Ok(code),
    }
}

/// Runs a client command with a server. For a data directory, it starts a node in this process, which listens on a
/// loopback port. Short URLs still contain the configured address, not that port.
fn run_with_target(
    file: Option<&Path>,
    target: Target,
    command: impl AsyncFnOnce(&Connection) -> anyhow::Result<ExitCode>,
) -> anyhow::Result<ExitCode> {
    match target {
        Target::Server { url, key } => tokio_runtime()?.block_on(command(&Connection::to_server(url, key))),
        Target::Unclear => Ok(ask_for_server()),
        Target::DataDir(dir) => {
            anyhow::ensure!(dir.join("FORMAT").exists(), "there is no data directory of Stint at {}", dir.display());
            let data_dir = Some(dir.display().to_string());
            match checked(file, Role::Dev, &DevArgs { data_dir, ..DevArgs::default() }.flags()) {
                Ok(loaded) => tokio_runtime()?.block_on(run_with_data_dir(loaded, &dir, command)),
                Err(code) => Ok(code),
            }
        }
    }
}

async fn run_with_data_dir(
    mut loaded: Loaded,
    dir: &Path,
    command: impl AsyncFnOnce(&Connection) -> anyhow::Result<ExitCode>,
) -> anyhow::Result<ExitCode> {
    let runtime = Runtime { cleans_up: false, ..node_runtime(&loaded)? };
    let config = &mut loaded.config;
    let configured = config.http.listen.get();
    // Short URLs keep the configured address, not the temporary loopback port. A configured port 0 isn't worth keeping,
    // because it differs at each start.
    if configured.port() != 0 {
        config.http.public_url = Some(config.http.public_url_at(configured));
    }
    config.http.listen = "127.0.0.1:0".parse().context("the loopback address")?;
    config.admin.listen = config.http.listen;
    config.https.listen = None;
    config.resp.listen = None;
    config.ids.warm.clear();
    let node = start_dev(config, false, runtime).await?;
    let connection = Connection::to_data_dir(WebUrl::of_listener(node.address), Some(node.admin_key.clone()), dir);
    let outcome = command(&connection).await;
    node.stop().await;
    outcome
}

fn console() -> Console<'static> {
    Console {
        stdout: Box::leak(Box::new(std::io::stdout())),
        stderr: Box::leak(Box::new(std::io::stderr())),
        progress: std::io::stderr().is_terminal(),
    }
}

/// Loads the configuration of `stint allocator`. If it has problems, prints them and returns the exit code.
fn allocator_configuration(file: Option<&Path>, args: &AllocatorArgs) -> Result<Loaded, ExitCode> {
    let loaded = configuration(file, Role::Allocator, &args.flags())?;
    loaded.check_allocator(args.may_found(&loaded.config)).map_err(|problems| report_problems(&problems))?;
    Ok(loaded)
}

/// Loads the configuration and checks it for the role. If it has problems, prints them and returns the exit code.
fn checked(file: Option<&Path>, role: Role, flags: &[Flag]) -> Result<Loaded, ExitCode> {
    let loaded = configuration(file, role, flags)?;
    loaded.check(role).map_err(|problems| report_problems(&problems))?;
    Ok(loaded)
}

/// Loads the configuration. If it has problems, prints them and returns the exit code.
fn configuration(file: Option<&Path>, role: Role, flags: &[Flag]) -> Result<Loaded, ExitCode> {
    let inputs = Inputs { role, file, flags, files: &Disk };
    variables().and_then(|variables| load(inputs, variables)).map_err(|problems| report_problems(&problems))
}

/// Reads the environment variables for client commands. If there are problems, prints them and returns the exit code.
fn environment() -> Result<ClientEnvironment, ExitCode> {
    variables()
        .and_then(|variables| client_environment(variables, &Disk))
        .map_err(|problems| report_problems(&problems))
}

/// Reads the environment. No other code does this.
fn variables() -> Result<Vec<(String, String)>, ConfigError> {
    unicode_variables(std::env::vars_os())
}

fn ask_for_server() -> ExitCode {
    print_error("STINT_SERVERS is only for your services: name one node with --server or STINT_SERVER");
    ExitCode::from(EXIT_USAGE)
}

fn report_problems(problems: &ConfigError) -> ExitCode {
    print_error(&problems.to_string());
    ExitCode::from(EXIT_USAGE)
}

fn tokio_runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_multi_thread().enable_all().build().context("can't start the Tokio runtime")
}

async fn dev(loaded: &Loaded, args: &DevArgs, manual: Manual) -> anyhow::Result<ExitCode> {
    let mut signals = take_signals()?;
    let runtime = Runtime { manual, ..runtime_with_traces(loaded, Role::Dev, "dev")? };
    let traces = runtime.traces.clone();
    let node = start_dev(&loaded.config, args.repair_ids, runtime).await?;
    print_banner(banner(&node, loaded.config.auth.anonymous_create.is_allowed()))?;
    let failed = signal_or_failure(&mut signals, node.failed()).await;
    Ok(wait_until_stopped(failed, stop_with_traces(node.stop(), &traces), &mut signals).await)
}

async fn serve(loaded: &Loaded, args: &ServeArgs, manual: Manual) -> anyhow::Result<ExitCode> {
    let mut signals = take_signals()?;
    let runtime = Runtime { manual, ..runtime_with_traces(loaded, Role::Serve, "serve")? };
    let traces = runtime.traces.clone();
    // Far from the database, the start takes many seconds. Until it is done, there is no request to finish.
    let node = tokio::select! {
        biased;
        node = Box::pin(start_serve(&loaded.config, args, runtime)) => node?,
        () = signals.next() => {
            tracing::info!("stopping before the start is complete");
            return Ok(ExitCode::SUCCESS);
        }
    };
    print_banner(format!(
        "Stint {} serves {}.\n\n  API       {}/api/v1/ids\n  API docs  {url}/docs\n  Console   {url}/ui/ids\n\
         {https}  Metrics   http://{}/metrics\n",
        release::name(),
        if loaded.config.ids.only { "IDs" } else { "links and IDs" },
        WebUrl::of_listener(node.address),
        node.admin_address,
        url = node.public_url,
        https = https_line(node.https_address),
    ))?;
    let failed = signal_or_failure(&mut signals, node.failed()).await;
    Ok(wait_until_stopped(failed, stop_with_traces(node.stop(), &traces), &mut signals).await)
}

async fn migrate(loaded: &Loaded) -> anyhow::Result<ExitCode> {
    let report = migrate_database(&loaded.config, &|line| print_error(&format!("stint: {line}"))).await?;
    let MigrateReport { server, before, now, warnings } = &report;
    for warning in warnings {
        print_error(&format!("stint: warning: {warning}"));
    }
    print_output(&match before {
        Some(before) if before == now => format!("{server}: the schema is up to date (version {now})\n"),
        Some(before) => format!("{server}: upgraded the schema from version {before} to {now}\n"),
        None => format!("{server}: created the schema (version {now})\n"),
    })
}

async fn move_to_fleet(loaded: &Loaded, args: &MoveArgs) -> anyhow::Result<ExitCode> {
    if let Err(problems) = loaded.check_allocators_client() {
        return Ok(report_problems(&problems));
    }
    let (config, secrets_dir) = (&loaded.config, args.secrets_dir.as_deref());
    let job =
        Move { config, secrets_dir, clock: Arc::new(SystemClock), entropy: Arc::new(OsEntropy), say: &print_error };
    let mut signals = take_signals()?;
    // Dropping the move deletes its copy of the directory.
    let summary = tokio::select! {
        summary = Box::pin(job.run()) => summary?,
        () = signals.next() => anyhow::bail!("the move was interrupted; run the same command again to continue it"),
    };
    print_output(&summary)
}

fn take_signals() -> anyhow::Result<Signals> {
    Signals::take(std::io::stderr().is_terminal()).context("can't install the signal handlers")
}

fn warn(loaded: &Loaded, role: Role) {
    for warning in loaded.warnings(role) {
        tracing::warn!("configuration: {warning}");
    }
}

/// Waits until the process receives a signal or the node fails. Returns whether the node failed.
async fn signal_or_failure(signals: &mut Signals, failed: impl Future<Output = ()>) -> bool {
    tokio::select! {
        () = signals.next() => false,
        () = failed => true,
    }
}

/// Stops the node, and then sends the last traces.
async fn stop_with_traces(stop: impl Future<Output = bool>, traces: &Traces) -> bool {
    let clean = stop.await;
    traces.stop().await;
    clean
}

/// Waits until the node has stopped. A second signal ends the wait.
async fn wait_until_stopped(failed: bool, stop: impl Future<Output = bool>, signals: &mut Signals) -> ExitCode {
    tracing::info!("stopping; a second signal stops the process immediately");
    let clean = tokio::select! {
        clean = stop => clean,
        () = signals.next() => false,
    };
    if clean && !failed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn node_runtime(loaded: &Loaded) -> anyhow::Result<Runtime> {
    let log_level = log::start(&loaded.config.log)?;
    let (traces, manual) = (Traces::default(), Manual::default());
    Ok(Runtime {
        clock: Arc::new(SystemClock),
        entropy: Arc::new(OsEntropy),
        log_level,
        traces,
        manual,
        cleans_up: true,
    })
}

/// Creates the runtime environment of a node with a public port. Its traces are sent to the collector with the service
/// name `name`.
fn runtime_with_traces(loaded: &Loaded, role: Role, name: &'static str) -> anyhow::Result<Runtime> {
    let runtime = node_runtime(loaded)?;
    warn(loaded, role);
    let instance = crate::app::node_name(loaded.config.http.listen.get().port());
    Ok(Runtime { traces: Traces::start(&loaded.config.trace, name, instance)?, ..runtime })
}

/// The message for users after the start. The `curl` line works as printed, unless it contains a placeholder.
fn banner(node: &DevNode, anonymous_create: bool) -> String {
    let (url, local, admin) = (&node.public_url, WebUrl::of_listener(node.address), node.admin_address);
    let https = https_line(node.https_address);
    let (key_line, key) = match &node.admin_key_file {
        Some(file) if node.admin_key_is_new => {
            let key = node.admin_key.expose();
            (
                format!("Admin API key (saved in {}, only shown this time):\n    {key}", file.display()),
                Some(key.to_owned()),
            )
        }
        Some(file) => (
            format!("Admin API key: in {}", file.display()),
            Some(format!("$(cat {})", quoted(&file.to_string_lossy()))),
        ),
        None => ("Admin API key: as configured".to_owned(), None),
    };
    let (hint, header) = match key {
        Some(key) => ("", format!(" -H \"Authorization: Bearer {key}\"")),
        None if anonymous_create => ("", String::new()),
        None => (" (insert your admin key)", " -H 'Authorization: Bearer <your admin key>'".to_owned()),
    };
    format!(
        "Stint {} is ready.\n\n  Shorten   {url}\n  IDs       {url}/ui/ids\n  API docs  {url}/docs\n\
         {https}  Metrics   http://{admin}/metrics\n\n  {key_line}\n\n\
         \x20 Try it{hint}:\n    curl -s {}{header} \
         -H 'Content-Type: application/json' -d '{{\"url\":\"https://example.com/\"}}'\n",
        release::name(),
        // The shell and curl would treat the brackets of `[::1]` as a pattern.
        if node.address.is_ipv6() { format!("-g '{local}/api/v1/links'") } else { format!("{local}/api/v1/links") },
    )
}

/// A banner's line for the HTTPS port. It is empty without one.
fn https_line(address: Option<SocketAddr>) -> String {
    address.map_or_default(|address| format!("  HTTPS     {}\n", WebUrl::of_https_listener(address)))
}

/// Quotes a text as a single word for a POSIX shell.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Logs the release, and prints a server's greeting. That happens on another thread, so that signals still work while
/// nobody reads standard output.
fn print_banner(text: String) -> anyhow::Result<()> {
    tracing::info!(version = release::VERSION, commit = release::commit().unwrap_or("unknown"), "Stint has started");
    let print = move || {
        if let Err(error) = print_output(&text) {
            tracing::warn!("{error:#}");
        }
    };
    std::thread::Builder::new().name("banner".to_owned()).spawn(print).map(drop).context("can't start a thread")
}

/// After `--file /dev/stdout >FILE`, further output would overwrite what was written. A pipe can't seek, and needn't.
fn skip_to_end_of_output() {
    let _ = std::io::stdout().as_fd().try_clone_to_owned().and_then(|output| File::from(output).seek(SeekFrom::End(0)));
}

fn print_output(text: &str) -> anyhow::Result<ExitCode> {
    // On a terminal, earlier log lines belong above the text.
    log::flush();
    let mut stdout = std::io::stdout().lock();
    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => Err(error).context("can't write to stdout"),
        _ => Ok(ExitCode::SUCCESS),
    }
}
