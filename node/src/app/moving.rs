//! `stint move`: moves the data of a stopped `stint dev` to Postgres and allocators.
//!
//! **Invariant: the directory and the fleet never both issue IDs.** The directory is marked before the fleet gets any
//! of its data, and the mark names the only database and allocators that can get it. Whatever can refuse is checked
//! before the mark. Each later step can be repeated, so the same command continues after an interruption.

mod copy;
mod namespaces;
mod patterns;
mod pools;
mod secrets;
mod summary;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use indicatif::{ProgressBar, ProgressStyle};
use stint_config::{Config, DatabaseUrl, IdSourceKind};
use stint_idgen::allocator::{Command, Reply, Setting};
use stint_model::ids::ports::fence_store::LaneMark;
use stint_model::ports::clock::Clock;
use stint_model::ports::coordination::Allocator;
use stint_model::ports::entropy::{Entropy, random_128};
use stint_service::ids::settings::SettingWriter;
use stint_storage::postgres::{Intake, Record};
use stint_storage::transfer::{Source, Table};

use self::copy::WorkingCopy;
use self::secrets::Secrets;
use super::{allocators_client, migrate_database};
use crate::data_dir::{Destination, MovingDir};

/// What a move needs.
pub(crate) struct Move<'a> {
    /// The settings of `stint serve`, with the data directory of `stint dev`.
    pub(crate) config: &'a Config,
    pub(crate) secrets_dir: Option<&'a Path>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) entropy: Arc<dyn Entropy>,
    /// Prints a line of progress for each step.
    pub(crate) say: &'a (dyn Fn(&str) + Sync),
}

/// The database and the allocators that get the data.
struct Fleet {
    database: Intake,
    /// What the database had recorded about moves when this run connected.
    record: Record,
    allocators: Option<Arc<dyn Allocator>>,
}

/// The data to move, after it was read and validated.
struct Cargo {
    copy: WorkingCopy,
    source: Source,
    tables: Vec<Table>,
}

impl Move<'_> {
    /// Moves the data, and returns the summary.
    pub(crate) async fn run(&self) -> anyhow::Result<String> {
        let dir = MovingDir::open(&self.config.cluster.data_dir)?;
        let mut fleet = self.connect().await?;
        if let Some(destination) = &dir.destination {
            fleet.check_is(destination)?;
            if fleet.record.is_finished() {
                return Ok(summary::finished_before(dir.path(), &fleet.database.database));
            }
        }
        let (mut cargo, secrets) = Box::pin(self.prepare(&dir, &mut fleet)).await?;
        let destination = match &dir.destination {
            Some(destination) => destination.clone(),
            None => Destination {
                id: self.random(),
                database: fleet.database.database.clone(),
                database_id: fleet.database.identify(&self.random()).await?,
                allocators: fleet.allocators_id(),
            },
        };
        // The database stays locked while the directory is marked as moved. So if two directories are moved to one
        // database at once, only the winner is marked.
        fleet.database.begin_claim(&destination.id).await?;
        if dir.destination.is_none() {
            dir.mark(&destination)?;
        }
        let notes = Box::pin(self.transfer(&mut cargo, &mut fleet)).await;
        let notes = notes.context("this run has not finished the move; run the same command again to continue it")?;
        Ok(summary::finished(dir.path(), &fleet, &cargo, &secrets, notes))
    }

    async fn connect(&self) -> anyhow::Result<Fleet> {
        let Config { database, cluster, ids, .. } = self.config;
        let urls: Vec<&str> = database.primary_urls.iter().map(DatabaseUrl::expose).collect();
        ensure!(!urls.is_empty(), "there is no database to move to: set DATABASE_URL");
        let needs_allocators = |source: &IdSourceKind| matches!(source, IdSourceKind::Raft | IdSourceKind::Snowflake);
        let allocators: Option<Arc<dyn Allocator>> = if cluster.allocators.is_empty() {
            ensure!(
                !ids.sources().any(|source| needs_allocators(&source)),
                "there are no allocators to move to: name them with --allocators, or use --ids postgres for a fleet \
                 without them"
            );
            None
        } else {
            let allocators = allocators_client(cluster)?;
            // A no-op command as a health check. Unlike a status query, it needs a leader and a majority.
            submit(&*allocators, Command::RaiseTimeline { timeline: 0 }).await?;
            Some(allocators)
        };
        let mut database = Intake::connect(&urls).await?;
        Ok(Fleet { record: database.record().await?, database, allocators })
    }

    /// Checks everything that can refuse the move. The target gets nothing but its schema.
    async fn prepare(&self, dir: &MovingDir, fleet: &mut Fleet) -> anyhow::Result<(Cargo, Secrets)> {
        let is_claimed = dir.destination.is_some() && fleet.record.claimed_by.is_some();
        if !is_claimed {
            fleet.database.check_unused().await?;
        }
        (self.say)(&format!("reading {}", dir.path().display()));
        let code_key = secrets::code_key(self.config, dir)?;
        let copy = WorkingCopy::make(dir, &code_key, self).await?;
        if !is_claimed {
            fleet.check_allocators(&copy).await?;
        }
        fleet.database.warnings = migrate_database(self.config, self.say).await?.warnings;
        fleet.database.check_writable().await?;
        let mut source = Source::open(&copy.database()).await?;
        let bar = progress_bar(ProgressBar::new_spinner(), "{spinner} checking: {human_pos} rows");
        let tables = source.read(&fleet.database.schema().await?, &|rows| bar.inc(rows)).await?;
        bar.finish_and_clear();
        let secrets = Secrets::save(self.config, dir, &code_key, self.secrets_dir)?;
        Ok((Cargo { copy, source, tables }, secrets))
    }

    /// Copies namespaces, patterns, pools and tables, once the directory is marked as moved. Returns notes for the
    /// operator.
    async fn transfer(&self, cargo: &mut Cargo, fleet: &mut Fleet) -> anyhow::Result<Vec<String>> {
        let Cargo { copy, source, tables } = cargo;
        fleet.database.commit().await?;
        (self.say)("the directory is marked as moved: `stint dev` refuses it from now on");
        let mut notes = Vec::new();
        if let Some(allocators) = &fleet.allocators {
            fleet.database.begin_step().await?;
            notes.extend(namespaces::transfer(&copy.namespaces, &**allocators).await?);
            notes.extend(patterns::transfer(&copy.patterns, &**allocators).await?);
            notes.extend(pools::transfer(&copy.pools, &**allocators, &*self.entropy).await?);
            fleet.database.commit().await?;
            (self.say)("moved the namespaces and the pools of worker IDs");
        }
        let bar = ProgressBar::new(tables.iter().map(Table::rows).sum());
        let bar = progress_bar(bar, "{msg:14} {wide_bar} {human_pos}/{human_len} rows, {eta} left");
        for table in tables.iter() {
            bar.set_message(table.name);
            fleet.database.copy(source, table, &|rows| bar.inc(rows)).await?;
            if table.rows() > 0 {
                bar.suspend(|| (self.say)(&format!("copied and compared {}: {} rows", table.name, table.rows())));
            }
        }
        bar.finish_and_clear();
        fleet.database.copy_retention(source).await?;
        // If the fleet has no allocators, the database still names the allocator of `stint dev` as the source of these
        // link keys. So allocators that are added later must skip the link keys that are already used.
        let source = fleet.allocators_id().unwrap_or_else(|| copy.links.source.clone());
        fleet.database.finish(&copy.fingerprint, &LaneMark { source, mark: copy.links.mark }).await?;
        Ok(notes)
    }

    fn random(&self) -> String {
        hex::encode(random_128(&*self.entropy))
    }
}

impl Fleet {
    fn allocators_id(&self) -> Option<String> {
        self.allocators.as_ref()?.cluster_id().map(|id| id.to_string())
    }

    /// Fails unless these are the database and the allocators that the directory's `MOVED` file names.
    fn check_is(&self, destination: &Destination) -> anyhow::Result<()> {
        let Destination { id, database, database_id, allocators } = destination;
        let Record { database_id: found, claimed_by, .. } = &self.record;
        ensure!(
            found.as_ref() == Some(database_id) && claimed_by.as_ref().is_none_or(|claim| claim == id),
            "the directory was moved to the database {database}, and this is another one: two fleets would issue the \
             same IDs; check DATABASE_URL, or see \"Go back\" in docs/running/move-to-fleet.md"
        );
        let name =
            |id: Option<&str>| id.map_or_else(|| "no allocators".to_owned(), |id| format!("the allocators {id}"));
        ensure!(
            *allocators == self.allocators_id(),
            "the directory was moved to {}, but this command has {}: check --allocators",
            name(allocators.as_deref()),
            name(self.allocators_id().as_deref())
        );
        Ok(())
    }

    /// Fails if the allocators belong to another deployment, or if there are none although the data needs allocators.
    async fn check_allocators(&mut self, copy: &WorkingCopy) -> anyhow::Result<()> {
        let (recorded, given) = (self.database.allocators().await?, self.allocators_id());
        if let Some(other) = recorded.iter().find(|id| Some(*id) != given.as_ref()) {
            bail!("nodes have used the database {} with the allocators {other}: name those", self.database.database);
        }
        let Some(allocators) = &self.allocators else {
            ensure!(
                copy.namespaces.iter().all(|namespace| namespace.status.name.is_links())
                    && copy.patterns.is_empty()
                    && copy.pools.are_unused(),
                "the directory has namespaces, patterns or worker IDs, which only allocators can keep: name them \
                 with --allocators"
            );
            return Ok(());
        };
        namespaces::check_unused(&**allocators, !recorded.is_empty()).await?;
        pools::check_unused(&copy.pools, &**allocators).await
    }
}

/// Styles a progress bar and starts its ticks. The bar is drawn only if stderr is a terminal.
fn progress_bar(bar: ProgressBar, template: &str) -> ProgressBar {
    let bar = bar.with_style(ProgressStyle::with_template(template).expect("the template is valid"));
    bar.enable_steady_tick(Duration::from_millis(200));
    bar
}

/// Commits a command, after a pause if the allocators ask for one. A refusal is an error.
async fn submit(allocators: &dyn Allocator, command: Command) -> anyhow::Result<Reply> {
    // Some settings are written twice, and a late copy of the first command must not undo the second. The allocators
    // name the current value if it differs from the guess.
    if let Some(new) = Setting::written_by(&command) {
        return Ok(SettingWriter::default().set(allocators, new.clone(), new).await?);
    }
    loop {
        match allocators.submit(command.clone()).await.context("the allocators don't answer")? {
            Reply::Wait { ms } => tokio::time::sleep(Duration::from_millis(ms)).await,
            Reply::Refused(refusal) => bail!("the allocators refuse a command: {refusal}"),
            reply => return Ok(reply),
        }
    }
}
