//! The files in `--report-dir`.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context;
use serde::Serialize;

use super::details::Details;
use super::{Summary, page};
use crate::attack::GOOSE_REPORTS;
use crate::cli::Options;
use crate::run::report_name;

const JSON: &str = "summary.json";
const HTML: &str = "html";

/// Writes reports, if there is a directory for them.
#[derive(Debug)]
pub(crate) struct Reports(Option<PathBuf>);

/// The content of `NAME.summary.json`.
#[derive(Serialize)]
struct Full<'a> {
    #[serde(flatten)]
    summary: &'a Summary,
    #[serde(flatten)]
    details: &'a Details,
}

impl Reports {
    /// Removes the files that this run will write, and writes a report that says that the run hasn't ended. So even a
    /// run that is killed leaves no earlier "passed".
    pub(crate) fn begin(options: &Options) -> anyhow::Result<Self> {
        let Some(dir) = &options.report_dir else { return Ok(Self(None)) };
        std::fs::create_dir_all(dir).with_context(|| format!("--report-dir {} can't be created", dir.display()))?;
        for scenario in options.scenarios() {
            let steps = options.paces().into_iter().map(|pace| report_name(scenario, pace, options));
            for name in steps.chain([scenario.as_str().to_owned()]) {
                GOOSE_REPORTS.into_iter().chain([JSON, HTML]).try_for_each(|it| remove(&path(dir, &name, it)))?;
            }
        }
        let reports = Self(Some(dir.clone()));
        reports.write(&Summary::unfinished(
            options,
            "the run hasn't ended: it is still going, or was killed".to_owned(),
        ))?;
        Ok(reports)
    }

    /// Writes the verdict to `NAME.summary.json` and `NAME.html`.
    pub(crate) fn write(&self, summary: &Summary) -> anyhow::Result<()> {
        let Some(dir) = &self.0 else { return Ok(()) };
        let full = Full { summary, details: &summary.details };
        let json = serde_json::to_string_pretty(&full).expect("numbers and texts are JSON") + "\n";
        let has_goose_report = path(dir, &summary.name, GOOSE_REPORTS[0]).exists();
        for (extension, text) in [(JSON, json), (HTML, page::page(summary, has_goose_report))] {
            let path = path(dir, &summary.name, extension);
            std::fs::write(&path, text).with_context(|| format!("{} can't be written", path.display()))?;
        }
        Ok(())
    }
}

fn path(dir: &Path, name: &str, extension: &str) -> PathBuf {
    dir.join(format!("{name}.{extension}"))
}

fn remove(path: &Path) -> anyhow::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("{} can't be replaced", path.display())),
    }
}
