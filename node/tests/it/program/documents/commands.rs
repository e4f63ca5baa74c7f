//! Generates `docs/reference/commands.md` from the definition of the command line.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use clap::{Arg, Command};
use stint_cli::args::Invocation;

const HEAD: &str = "# Commands

All commands of `stint`, with their arguments and flags. Without a command, `stint` runs `stint dev`. Add `--help` to a
command for its details. Each command accepts `--config FILE`, a TOML file with [settings](configuration.md).

The exit code is 0 for success, 1 for a failure, and 64 for wrong arguments or a wrong configuration. `stint doctor`
exits with 2 if it has only warnings, and `stint links import` with 130 if it is interrupted.

This page is generated from the code with `make docs`.
";

/// A flag that this many commands have is explained only once.
const SHARED_BY: usize = 5;

pub(super) fn page() -> String {
    let mut program = Invocation::definition();
    program.build();
    let commands = leaves(&program);
    let mut uses = BTreeMap::<String, usize>::new();
    for argument in commands.iter().flat_map(|command| arguments(command)) {
        *uses.entry(row(argument)).or_default() += usize::from(!argument.is_positional());
    }
    let mut page = HEAD.to_owned();
    for command in commands {
        let (name, about) = (command.get_bin_name().unwrap(), command.get_about().unwrap().to_string());
        write!(page, "\n## `{name}`\n\n{}.", about.trim_end_matches('.')).unwrap();
        let (shared, own): (Vec<_>, Vec<_>) = arguments(command).partition(|flag| uses[&row(flag)] >= SHARED_BY);
        if !shared.is_empty() {
            let names: Vec<_> = shared.iter().map(|flag| format!("`--{}`", flag.get_long().unwrap())).collect();
            write!(page, "\n[Shared flags](#shared-flags): {}.", names.join(", ")).unwrap();
        }
        page += "\n";
        page += &table(own.into_iter().map(row));
    }
    page + "\n## Shared flags\n" + &table(uses.into_iter().filter(|(_, uses)| *uses >= SHARED_BY).map(|(row, _)| row))
}

/// The commands that have no subcommands.
fn leaves(command: &Command) -> Vec<&Command> {
    if !command.has_subcommands() {
        return vec![command];
    }
    command.get_subcommands().filter(|command| command.get_name() != "help").flat_map(leaves).collect()
}

fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|argument| !argument.is_global_set() && argument.get_id() != "help")
}

fn table(rows: impl Iterator<Item = String>) -> String {
    let rows: String = rows.collect();
    if rows.is_empty() { rows } else { format!("\n| argument | meaning |\n|---|---|\n{rows}") }
}

fn row(argument: &Arg) -> String {
    let help = argument.get_long_help().or(argument.get_help()).expect("each argument has a help text");
    let mut meaning = help.to_string();
    if argument.get_action().takes_values() {
        for (number, value) in argument.get_possible_values().iter().enumerate() {
            write!(meaning, "{} `{}`", if number == 0 { ":" } else { "," }, value.get_name()).unwrap();
            meaning.extend(value.get_help().map(|help| format!(" ({help})")));
        }
        let defaults = argument.get_default_values().iter().filter(|_| !argument.is_hide_default_value_set());
        meaning.extend(defaults.map(|value| format!(" [default: {}]", value.display())));
    }
    if argument.is_required_set() && !argument.is_positional() {
        meaning += " [required]";
    }
    let cells = [format!("`{argument}`"), meaning].map(|cell| cell.replace('|', "\\|").replace('\n', " "));
    format!("| {} |\n", cells.join(" | "))
}
