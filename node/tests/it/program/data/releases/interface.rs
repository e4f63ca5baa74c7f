//! A program written against the last release keeps working: everything in `recorded/interface.txt` still exists.
//!
//! Each line of that file has a subject, such as the request of a route, and after ` | ` the words that describe it:
//! `name:type` is a field, `name=value` one of its values, and `name!` says that it is required.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde_json::{Value, json};
use stint_api::http::error::ProblemKind;
use stint_cli::args::Invocation;

use super::RECORDED;
use crate::support::{RespClient, TestNode, free_address, run};

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// The routes of the admin port. The program can't list them, so the test requests each.
const ADMIN_ROUTES: [(&str, &str); 5] =
    [("GET", "/metrics"), ("GET", "/livez"), ("GET", "/readyz"), ("GET", "/log-level"), ("PUT", "/log-level")];
const REDIS_COMMANDS: [&str; 19] = [
    "INCR orders",
    "INCRBY orders 2",
    "NEXTID orders",
    "EXISTS orders",
    "SETNX orders 0",
    "SET orders 0 NX",
    "MULTI",
    "AUTH KEY",
    "AUTH user KEY",
    "HELLO",
    "HELLO 2",
    "HELLO 3 AUTH user KEY SETNAME name",
    "PING",
    "ECHO text",
    "INFO",
    "SELECT 0",
    "CLIENT SETNAME name",
    "CLIENT SETINFO LIB-NAME name",
    "QUIT",
];

/// The public interface: each subject, such as a route's request, with words such as `name:type` that describe it.
#[derive(Default)]
struct Interface(BTreeMap<String, BTreeSet<String>>);

/// With `STINT_RECORD_RELEASE=1`, the test then records today's interface as that of the last release.
#[tokio::test]
async fn everything_that_the_last_release_offered_is_still_there() {
    let mut today = Interface::default();
    today.add_api(&serde_json::from_str(&stint_api::http::document()).unwrap());
    today.add_command(&["stint"]);
    today.add_settings().await;
    today.add_metrics();
    today.add_other_ports().await;
    today.add_scripts();

    let file = Path::new(RECORDED).join("interface.txt");
    let breaks = today.breaks(&Interface::parse(&std::fs::read_to_string(&file).unwrap()));
    assert!(breaks.is_empty(), "this breaks programs that use the last release:\n{}", breaks.join("\n"));
    #[expect(clippy::disallowed_methods, reason = "a switch of this test alone")]
    if std::env::var("STINT_RECORD_RELEASE").is_ok() {
        std::fs::write(file, today.text()).unwrap();
    }
}

#[test]
fn removing_and_requiring_are_breaks_but_adding_is_not() {
    let released = Interface::parse(
        "GET /a request | rule:object sort=new tag! tag:string\nGET /a response 200 | id! id:integer\nproblem gone | 410",
    );
    let breaks = |old: &str, new: &str| Interface::parse(&released.text().replace(old, new)).breaks(&released);
    assert_eq!(breaks(" sort=new", ""), ["GET /a request: `sort=new` is gone"]);
    assert_eq!(breaks("id! ", ""), ["GET /a response 200: `id!` is gone"]);
    assert_eq!(breaks("id:integer", "id:string"), ["GET /a response 200: `id:integer` is gone"]);
    assert_eq!(breaks("problem gone", "problem away"), ["problem gone is gone"]);
    assert_eq!(breaks("tag!", "tag! owner!"), ["GET /a request: `owner` is now required"]);
    assert_eq!(breaks("tag!", "tag! rule.url!"), ["GET /a request: `rule.url` is now required"]);
    for (old, new) in [("tag! ", ""), ("tag!", "tag! note:object note.text!"), ("id!", "id! name! name:string")] {
        assert_eq!(breaks(old, new), [""; 0]);
    }
}

impl Interface {
    fn parse(text: &str) -> Self {
        let mut interface = Self::default();
        for (subject, words) in text.lines().map(|line| line.split_once(" |").unwrap()) {
            interface.add(subject, words.split_whitespace());
        }
        interface
    }

    fn text(&self) -> String {
        let mut text = String::new();
        for (subject, words) in &self.0 {
            let line = words.iter().fold(format!("{subject} |"), |line, word| line + " " + word);
            writeln!(text, "{line}").unwrap();
        }
        text
    }

    fn add<W: Into<String>>(&mut self, subject: &str, words: impl IntoIterator<Item = W>) {
        self.0.entry(subject.to_owned()).or_default().extend(words.into_iter().map(Into::into));
    }

    /// The changes since `released` that a program would notice.
    fn breaks(&self, released: &Self) -> Vec<String> {
        let mut breaks = Vec::new();
        for (subject, old) in &released.0 {
            let Some(new) = self.0.get(subject) else {
                breaks.push(format!("{subject} is gone"));
                continue;
            };
            // What a program sends may become optional. What it receives may not.
            let is_input = subject.ends_with(" request") || subject.starts_with("command ");
            let gone = old.difference(new).filter(|word| !(is_input && word.ends_with('!')));
            breaks.extend(gone.map(|word| format!("{subject}: `{word}` is gone")));
            for name in new.difference(old).filter_map(|word| word.strip_suffix('!')) {
                // A new object may have required fields, because no program sends it yet.
                let parent = name.rsplit_once('.').map(|(parent, _)| format!("{parent}:object"));
                if is_input && parent.is_none_or(|parent| old.contains(&parent)) {
                    breaks.push(format!("{subject}: `{name}` is now required"));
                }
            }
        }
        breaks
    }

    fn add_api(&mut self, document: &Value) {
        for (path, operations) in fields(&document["paths"]) {
            for (method, operation) in fields(operations) {
                let route = format!("{} {path}", method.to_uppercase());
                self.add(&format!("{route} request"), request_words(document, operation));
                for (status, response) in fields(&operation["responses"]) {
                    // All errors have the same form.
                    let is_problem = response["content"].get("application/problem+json").is_some();
                    let subject = if is_problem { "problems".to_owned() } else { format!("{route} response {status}") };
                    self.add(&subject, fields(&response["headers"]).map(|(name, _)| format!("header:{name}")));
                    // No program depends on receiving `null`.
                    self.add(&subject, body_words(document, response).into_iter().filter(|w| !w.ends_with(":null")));
                }
            }
        }
        for kind in ProblemKind::ALL {
            self.add(&format!("problem {}", kind.slug()), [kind.status().as_str()]);
        }
    }

    /// Reads the help of a command, and of all commands below it.
    fn add_command(&mut self, command: &[&str]) {
        let help = Invocation::parse([command, &["-h"]].concat()).unwrap_err().to_string();
        let subject = format!("command {}", command.join(" "));
        let (mut section, mut flag) = ("", "");
        for line in help.lines() {
            let words: Vec<&str> = line.split([' ', ',']).filter(|word| !word.is_empty()).collect();
            if !line.starts_with(' ') {
                section = words.first().copied().unwrap_or_default();
            }
            match section {
                "Usage:" => self.add(&subject, usage_words(&words)),
                "Commands:" if line.starts_with(' ') && words[0] != "help" => {
                    self.add_command(&[command, &words[..1]].concat());
                }
                "Options:" => {
                    let names: Vec<&str> = words.iter().copied().take_while(|word| word.starts_with('-')).collect();
                    flag = names.last().copied().unwrap_or(flag);
                    self.add(&subject, names);
                    if let Some((_, values)) = line.split_once("[possible values: ") {
                        let values = values.trim_end_matches(']').split(", ");
                        self.add(&subject, values.map(|value| format!("{flag}={value}")));
                    }
                }
                _ => {}
            }
        }
    }

    /// Adds each setting with its type and its environment variables.
    async fn add_settings(&mut self) {
        let shown = String::from_utf8(run(&["config", "show"], &[]).await.stdout).unwrap();
        let mut waiting: Vec<_> =
            shown.replace("\n# keep_", "\nkeep_").parse::<toml::Table>().unwrap().into_iter().collect();
        let page = std::fs::read_to_string(format!("{REPOSITORY}/docs/reference/configuration.md")).unwrap();
        let is_variable = |word: &&str| word.contains('_') && word.chars().all(|c| c.is_ascii_uppercase() || c == '_');
        let mut variables: Vec<String> = page.split('`').filter(is_variable).map(str::to_owned).collect();
        while let Some((key, value)) = waiting.pop() {
            if let toml::Value::Table(table) = value {
                waiting.extend(table.into_iter().map(|(name, value)| (format!("{key}.{name}"), value)));
            } else {
                self.add(&format!("setting {key}"), [value.type_str()]);
                variables.push(format!("STINT_{}", key.to_uppercase().replace('.', "__")));
            }
        }
        // Each variable can name a file. If that is missing, the error says which setting the variable is for.
        for variable in variables {
            let environment = [(format!("{variable}_FILE"), "/no/such/file".to_owned())];
            let Err(error) = stint_config::client_environment(environment, &stint_config::Disk) else {
                continue;
            };
            let error = error.to_string();
            if let Some(key) = error.split('`').nth(1).filter(|_| error.contains("/no/such/file")) {
                self.add(&format!("setting {key}"), [variable]);
            }
        }
    }

    fn add_metrics(&mut self) {
        for row in stint_telemetry::metrics::document().unwrap().lines().filter(|line| line.starts_with("| `")) {
            let row = row.replace(['`', ','], "");
            let cells: Vec<&str> = row.split('|').map(str::trim).collect();
            let labels = cells[4].split_whitespace().map(|label| format!("label:{label}"));
            self.add(&format!("metric {}", cells[1]), labels.chain([cells[2].to_owned()]));
        }
    }

    /// Adds the routes of the admin port, and the Redis commands with the type of their answers.
    async fn add_other_ports(&mut self) {
        let address = free_address();
        let node = TestNode::start_with(&[("resp.listen", address.as_str())]).await;
        assert_eq!(node.client().post("/api/v1/namespaces", &json!({ "name": "orders" })).await.status, 201);
        for command in REDIS_COMMANDS {
            let mut client = RespClient::signed_in(&address, &node.key).await.unwrap();
            let answer = client.ask(&command.replace("KEY", &node.key)).await;
            self.add(&format!("redis {command}"), answer.chars().next());
        }
        let admin = node.admin();
        for (method, path) in ADMIN_ROUTES {
            let body = if method == "PUT" { "info" } else { "" };
            let status = admin.send(admin.request(method.parse().unwrap(), path, &[], body.into())).await.status;
            self.add(&format!("admin {method} {path}"), [status.as_str()]);
        }
    }

    /// Adds the programs in `compose/`, with the flags that the comment at their top names.
    fn add_scripts(&mut self) {
        for entry in std::fs::read_dir(format!("{REPOSITORY}/compose")).unwrap().map(Result::unwrap) {
            let file = entry.metadata().unwrap();
            if file.is_file() && file.permissions().mode() & 0o100 != 0 {
                let text = std::fs::read_to_string(entry.path()).unwrap();
                let comment = text.lines().take_while(|line| line.starts_with('#'));
                let words = comment.flat_map(|line| line.split(|c: char| !c.is_ascii_lowercase() && c != '-'));
                let subject = format!("script compose/{}", entry.file_name().display());
                self.add(&subject, words.filter(|word| word.starts_with("--")));
            }
        }
    }
}

/// The required flags and arguments in a line such as `Usage: stint keys create [OPTIONS] --name <NAME>`.
fn usage_words(usage: &[&str]) -> Vec<String> {
    let flags = usage.iter().filter(|word| word.starts_with("--")).map(|flag| format!("{flag}!"));
    // Programs don't see the names of arguments, so they get numbers. A choice such as `<--a <N>|--b>` counts as one.
    let is_flag = |word: &str| word.contains("--") && !word.ends_with('>');
    let arguments = usage.windows(2).filter(|pair| pair[1].starts_with('<') && !is_flag(pair[0]));
    flags.chain((1..=arguments.count()).map(|number| format!("argument{number}!"))).collect()
}

/// The parameters and the body of an operation. Parameters begin with their place, as in `query/limit`.
fn request_words(document: &Value, operation: &Value) -> Vec<String> {
    let mut words = body_words(document, &operation["requestBody"]);
    words.extend((operation["requestBody"]["required"] == true).then(|| "body!".to_owned()));
    for parameter in items(&operation["parameters"]) {
        let name = format!("{}/{}", parameter["in"].as_str().unwrap(), parameter["name"].as_str().unwrap());
        words.extend((parameter["required"] == true).then(|| format!("{name}!")));
        schema_words(document, &parameter["schema"], &name, &mut words);
    }
    words
}

/// The media types of a request's or a response's body, and its fields.
fn body_words(document: &Value, body: &Value) -> Vec<String> {
    let mut words = Vec::new();
    for (media_type, content) in fields(&body["content"]) {
        words.push(media_type.clone());
        schema_words(document, &content["schema"], "", &mut words);
    }
    words
}

/// Describes the field `name`, and all fields in it. The names of schemas don't matter.
fn schema_words(document: &Value, schema: &Value, name: &str, words: &mut Vec<String>) {
    if let Some(reference) = schema["$ref"].as_str() {
        schema_words(document, document.pointer(&reference[1..]).unwrap(), name, words);
    }
    for part in ["allOf", "oneOf", "anyOf"].into_iter().flat_map(|kind| items(&schema[kind])) {
        schema_words(document, part, name, words);
    }
    let types = items(&schema["type"]).chain([&schema["type"]]).filter_map(Value::as_str);
    words.extend(types.map(|kind| format!("{name}:{kind}")));
    words.extend(items(&schema["enum"]).filter_map(Value::as_str).map(|value| format!("{name}={value}")));
    let inner = |field: &str| if name.is_empty() { field.to_owned() } else { format!("{name}.{field}") };
    words.extend(items(&schema["required"]).filter_map(Value::as_str).map(|field| inner(field) + "!"));
    for (field, schema) in fields(&schema["properties"]) {
        schema_words(document, schema, &inner(field), words);
    }
    for elements in [&schema["items"], &schema["additionalProperties"]].into_iter().filter(|part| part.is_object()) {
        schema_words(document, elements, &format!("{name}[]"), words);
    }
}

fn fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}
