//! `config show`: prints the merged configuration as TOML. Secrets are masked, and values that aren't built-in defaults
//! have their source as a comment. Saving the output as a configuration file changes no retention.

use std::fmt::Write;

use stint_model::links::statistics::retention;
use toml::{Table, Value};

use super::load::Loaded;
use super::source::Source;

impl Loaded {
    /// The source of a setting's value. `None` for the built-in default.
    pub fn source(&self, key: &str) -> Option<&Source> {
        self.sources.get(key)
    }

    /// The configuration as TOML. It can be loaded again, except for the secrets, which are shown as `"***"`.
    pub fn show(&self) -> String {
        let mut shown = String::new();
        self.show_section("", &self.table(), &mut shown);
        shown
    }

    pub(super) fn table(&self) -> Table {
        Table::try_from(&self.config).expect("every value is a string, a number, a boolean or a list")
    }

    fn show_section(&self, section: &str, table: &Table, shown: &mut String) {
        let key_of = |name: &str| if section.is_empty() { name.to_owned() } else { format!("{section}.{name}") };
        for (name, value) in table.iter().filter(|(_, value)| !value.is_table()) {
            let key = key_of(name);
            // Writing to a String can't fail.
            let _ = match self.source(&key) {
                Some(source) => writeln!(shown, "{name} = {value} # {source}"),
                // In a saved copy, the default would count as set, and delete what the database was told to keep.
                None if retention::SETTINGS.contains(&key.as_str()) => {
                    writeln!(shown, "# {name} = {value} # not set, so a longer retention in the database applies")
                }
                None => writeln!(shown, "{name} = {value}"),
            };
        }
        for (name, value) in table {
            if let Value::Table(inner) = value {
                let key = key_of(name);
                let gap = if shown.is_empty() { "" } else { "\n" };
                let _ = writeln!(shown, "{gap}[{key}]");
                self.show_section(&key, inner, shown);
            }
        }
    }
}
