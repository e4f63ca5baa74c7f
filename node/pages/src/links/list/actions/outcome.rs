//! What became of the selected links, and the page that names those that couldn't be changed.

use askama::Template;
use axum::http::StatusCode;
use axum::response::Response;
use stint_api::format::{number, sentence};
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::state::Api;

use super::ActionForm;
use super::selection::name_of;
use crate::links::list::links;

/// How many failed links the result page lists. An error message quotes only [`QUOTED`].
const LISTED: usize = 100;
const QUOTED: usize = 5;

#[derive(Default)]
pub(super) struct Outcome {
    done: u64,
    failed: u64,
    /// The codes of the first links that failed, and why.
    problems: Vec<(String, Problem)>,
}

#[derive(Template)]
#[template(path = "links_failed.html")]
struct FailedPage {
    layout: Layout,
    /// Such as `2 links weren’t tagged`.
    heading: String,
    /// A sentence about the links that succeeded, such as `60 links were tagged.`
    others: Option<String>,
    /// The short URL and the error message of each failed link.
    failures: Vec<(String, String)>,
    unlisted: u64,
    back: String,
}

impl Outcome {
    pub(super) fn add(&mut self, code: &str, result: Result<(), Problem>) {
        let Err(problem) = result else {
            self.done += 1;
            return;
        };
        self.failed += 1;
        if self.problems.len() < LISTED {
            self.problems.push((code.to_owned(), problem));
        }
    }

    pub(super) fn first_problem(&self) -> Option<&Problem> {
        self.problems.first().map(|(_, problem)| problem)
    }

    /// The problem that stops the action at the link with this code. It also says how far the action got.
    pub(super) fn stopped(&self, form: &ActionForm, code: &str, problem: Problem, unfinished: usize) -> Problem {
        if form.code.len() == 1 {
            return problem;
        }
        let code: String = code.chars().take(64).collect();
        let detail = format!("this stopped at `{code}`: {}. {}", problem.detail(), self.progress(form, unfinished));
        problem.saying(detail)
    }

    /// The problem of an action that has run out of time.
    pub(super) fn timed_out(&self, form: &ActionForm, unfinished: usize) -> Problem {
        let all = links(form.code.len() as u64);
        let progress = self.progress(form, unfinished);
        let detail = format!("there wasn’t enough time for {all}. {progress}. Repeat the action to change the rest");
        Problem::new(ProblemKind::TimedOut, detail)
    }

    /// Such as `Until then, 60 links were tagged`. `unfinished` changes have begun, but their result is unknown.
    fn progress(&self, form: &ActionForm, unfinished: usize) -> String {
        let quoted: Vec<_> = self.problems.iter().take(QUOTED).map(|(code, _)| format!("`{code}`")).collect();
        let failed = match self.failed {
            0 => String::new(),
            count => format!(", and {} failed, such as {}", number(count), quoted.join(", ")),
        };
        let perhaps = if unfinished > 0 { format!(" (perhaps {unfinished} more)") } else { String::new() };
        format!("Until then, {} {}{perhaps}{failed}", were(self.done), form.words().2)
    }

    pub(super) async fn page(&self, api: &Api, session: &Session, form: &ActionForm, status: StatusCode) -> Response {
        let mut failures = Vec::new();
        for (code, problem) in &self.problems {
            let name = name_of(api, session, code).await.map_or_else(|_| code.clone(), |(name, _)| name);
            failures.push((name, sentence(problem.detail())));
        }
        let (_, _, done) = form.words();
        let failed = FailedPage {
            layout: Layout::new(api, Some(session), Section::Links),
            heading: format!("{}n’t {done}", were(self.failed)),
            others: (self.done > 0).then(|| format!("{} {done}.", were(self.done))),
            unlisted: self.failed - failures.len() as u64,
            failures,
            back: form.back(api),
        };
        page(status, &failed)
    }
}

/// Such as `1 link was` or `60 links were`.
fn were(count: u64) -> String {
    format!("{} {}", links(count), if count == 1 { "was" } else { "were" })
}
