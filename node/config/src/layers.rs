//! The known settings, and the layers of values for them. Each value records its source.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use indexmap::IndexMap;
use toml::{Table, Value};

use super::source::Source;
use super::text::split_list;

/// The file as people get it. They may use it as their configuration, so a setting is commented out, as `#key = value`,
/// if writing its default has an effect.
pub(super) const DEFAULTS_FILE: &str = include_str!("../config.default.toml");

/// All settings with their defaults and descriptions.
pub(super) static DEFAULTS: LazyLock<String> =
    LazyLock::new(|| DEFAULTS_FILE.split_inclusive('\n').map(uncommented).collect());

/// A comment has a space after its `#`, and a setting that is commented out has none.
fn uncommented(line: &str) -> &str {
    line.strip_prefix('#').filter(|rest| rest.starts_with(char::is_alphabetic)).unwrap_or(line)
}

/// All settings with their defaults, in the order of `config.default.toml`.
pub(super) struct Schema {
    defaults: IndexMap<String, Value>,
}

/// The defaults, and the values that replace them. There is no `Debug`, because the values include secrets.
pub(super) struct Layers {
    schema: Schema,
    given: BTreeMap<String, (Value, Source)>,
}

impl Schema {
    pub(super) fn builtin() -> Self {
        let table = DEFAULTS.parse::<Table>().expect("the built-in defaults are TOML, as a test shows");
        Self { defaults: leaves(&table).into_iter().collect() }
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        self.defaults.keys().map(String::as_str)
    }

    pub(super) fn has_key(&self, key: &str) -> bool {
        self.defaults.contains_key(key)
    }

    pub(super) fn has_section(&self, name: &str) -> bool {
        self.keys().any(|key| key.strip_prefix(name).is_some_and(|rest| rest.starts_with('.')))
    }
}

impl Layers {
    pub(super) fn new(schema: Schema) -> Self {
        Self { schema, given: BTreeMap::new() }
    }

    pub(super) fn schema(&self) -> &Schema {
        &self.schema
    }

    /// Sets a value, which replaces the previous one.
    pub(super) fn set(&mut self, key: &str, value: Value, source: Source) {
        self.given.insert(key.to_owned(), (value, source));
    }

    /// Sets a value from a text. The text is converted to the type of the setting's default, so `0123` stays a text if
    /// the setting is a text.
    pub(super) fn set_text(&mut self, key: &str, text: &str, source: Source) -> Result<(), String> {
        let value = match self.schema.defaults.get(key) {
            Some(Value::Integer(_)) => match text.trim().replace('_', "").parse() {
                Ok(number) => Value::Integer(number),
                Err(_) => return Err(format!("{text:?} is not a whole number")),
            },
            Some(Value::Boolean(_)) => match text.trim() {
                "true" => Value::Boolean(true),
                "false" => Value::Boolean(false),
                _ => return Err(format!("{text:?} is neither true nor false")),
            },
            Some(Value::Array(_)) => Value::Array(split_list(text).into_iter().map(Value::String).collect()),
            _ => Value::String(text.to_owned()),
        };
        self.set(key, value, source);
        Ok(())
    }

    /// Removes the value of a setting, so that its default applies again.
    pub(super) fn unset(&mut self, key: &str) -> Option<Source> {
        self.given.remove(key).map(|(_, source)| source)
    }

    /// The source of a setting's value. `None` for the built-in default.
    pub(super) fn source(&self, key: &str) -> Option<&Source> {
        self.given.get(key).map(|(_, source)| source)
    }

    /// The sources of all values that aren't built-in defaults.
    pub(super) fn into_sources(self) -> BTreeMap<String, Source> {
        self.given.into_iter().map(|(key, (_, source))| (key, source)).collect()
    }

    /// The current value of every setting.
    pub(super) fn merged(&self) -> Table {
        let mut root = Table::new();
        for (key, default) in &self.schema.defaults {
            let value = self.given.get(key).map_or(default, |(value, _)| value);
            insert(&mut root, key, value.clone());
        }
        root
    }
}

fn insert(root: &mut Table, key: &str, value: Value) {
    match key.split_once('.') {
        None => {
            root.insert(key.to_owned(), value);
        }
        Some((section, rest)) => {
            let section = root.entry(section).or_insert_with(|| Value::Table(Table::new()));
            if let Value::Table(section) = section {
                insert(section, rest, value);
            }
        }
    }
}

/// All values except sections, with their dotted names. An empty section counts as a value, so that a misspelt one is
/// noticed.
pub(super) fn leaves(table: &Table) -> Vec<(String, Value)> {
    let mut found = Vec::new();
    for (name, value) in table {
        match value {
            Value::Table(section) if !section.is_empty() => {
                found.extend(leaves(section).into_iter().map(|(key, value)| (format!("{name}.{key}"), value)));
            }
            leaf => found.push((name.clone(), leaf.clone())),
        }
    }
    found
}

/// Suggests the known name that is most similar to a misspelt one, as the end of a message. Empty if none is similar.
pub(super) fn suggestion<'a>(misspelt: &str, known: impl Iterator<Item = &'a str>) -> String {
    let nearest =
        known.map(|name| (strsim::damerau_levenshtein(misspelt, name), name)).min_by_key(|(distance, _)| *distance);
    match nearest {
        // If more than a third of the name is wrong, it probably isn't a typing error.
        Some((distance, name)) if distance <= (misspelt.len() / 3).max(2) => format!("; did you mean `{name}`?"),
        _ => String::new(),
    }
}
