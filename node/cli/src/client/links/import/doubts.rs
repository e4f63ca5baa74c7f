//! Shows the column mapping of an import with its open questions, and asks the user to confirm or correct it.

use anyhow::bail;
use stint_import::{Field, Format, Preview, column_flags, with_choices};

use crate::args::ImportArgs;
use crate::client::Console;
use crate::client::table::printable;

const QUESTION: &str = "Type y for this plan, or corrections such as `Code=alias, day-first`. Enter alone stops:";

/// Returns `args` with the answer of the person at the terminal. Without a terminal, it fails with the flags to add.
pub(super) async fn settle(
    preview: &Preview,
    args: &ImportArgs,
    console: &mut Console<'_>,
) -> anyhow::Result<ImportArgs> {
    let Preview { layout, doubts, suggested, summary, .. } = preview;
    let random_codes = layout.random_codes(summary).map(|warning| warning.to_string());
    let plan = layout.plan(suggested).into_iter().chain(random_codes).map(|line| printable(&line));
    if args.dry_run {
        console.print_lines(plan)?;
    } else {
        plan.for_each(|line| console.note(line));
    }
    for doubt in doubts {
        console.note(printable(&format!("doubt: {doubt}")));
    }
    while console.can_ask() && !args.dry_run {
        let answer = console.ask(QUESTION).await?;
        if matches!(&*answer.to_lowercase(), "" | "n" | "no") {
            break;
        }
        match with_answer(preview, args, &answer) {
            Ok(answered) => return Ok(answered),
            Err(mistake) => console.note(printable(&mistake)),
        }
    }
    let effect = if args.dry_run { "the import would not begin" } else { "nothing was imported" };
    if suggested.is_empty() {
        bail!("{effect}; settle each doubt as it says");
    }
    let is_complete =
        doubts.iter().all(|doubt| doubt.refusal.remedy.as_ref().is_some_and(|remedy| !remedy.suggestion().is_empty()));
    let others = if is_complete { "" } else { "settle the other doubts, and " };
    bail!("{effect}; for the plan above, {others}add {}", printable(&column_flags(suggested)))
}

/// The plan with the user's corrections. `Page=url` replaces the suggestion `Photo=url`.
fn with_answer(preview: &Preview, args: &ImportArgs, answer: &str) -> Result<ImportArgs, String> {
    let mut answered = args.clone();
    let mut choices = std::mem::take(&mut answered.reading.column);
    answer.split(',').try_for_each(|part| apply(part.trim(), &mut answered))?;
    let corrections = &answered.reading.column;
    if let Some((name, _)) = corrections.iter().find(|(name, _)| !preview.layout.has_column(name)) {
        let known: Vec<_> = preview.layout.columns.iter().map(|column| &*column.name).collect();
        return Err(format!("there is no column \"{name}\", only: {}", known.join(", ")));
    }
    let is_answered = |field: Field| field != Field::Ignore && corrections.iter().any(|(_, given)| *given == field);
    choices.retain(|(_, field)| !(field.has_one_column() && is_answered(*field)));
    choices.extend(preview.suggested.iter().filter(|(_, field)| !is_answered(*field)).cloned());
    answered.reading.column = with_choices(choices, corrections);
    Ok(answered)
}

fn apply(answer: &str, args: &mut ImportArgs) -> Result<(), String> {
    match answer {
        "y" | "Y" | "yes" => {}
        "text" => args.format = Format::Text,
        "csv" => args.format = Format::Csv,
        _ => args.reading.answer(answer)?,
    }
    Ok(())
}
