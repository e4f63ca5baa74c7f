//! Creates links from rows in the API's format, and counts the outcomes. Bulk requests and the import page share this.

use std::sync::Arc;

use futures_util::stream::BoxStream;
use futures_util::{StreamExt as _, stream};
use stint_import::{Answer, Change, Record};
use stint_model::links::link::field::LinkField;
use stint_model::ports::trace::TraceContext;
use stint_model::values::rejection::Rejection;
use stint_service::access::author::Author;
use stint_service::access::limits::Allowance;
use stint_service::links::bulk;
use stint_service::links::bulk::{Bulk, Draft, Row, RowLink};
use stint_service::links::create::CreateRequest;
use stint_service::links::create::creator::Creator;
use stint_service::links::manage::{FieldSet, RowMode, Update, UpdateDetails};
use stint_tasks::shares::{Party, Share};
use stint_telemetry::failing::{Purpose, Work};

use super::refusals::Refusals;
use super::{BULK, count};
use crate::http::account;
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{parse_object, parse_posted};
use crate::http::limits::capacity::ROWS_OF_AN_OWNER;
use crate::http::links::wire::links::CreateLinkRequest;
use crate::http::links::wire::links::mode::ModeRequest;
use crate::http::state::{Api, RequestId};

/// The memory for the old and new values of one request's updates. Further rows only name their changed fields.
const MAX_DETAILS: usize = 8 << 20;

pub(crate) type Outcome = bulk::Outcome<Arc<Problem>>;

pub(crate) struct LinkDraft {
    api: Arc<Api>,
    request: Box<Result<CreateLinkRequest, Problem>>,
    mode: RowMode,
}

impl LinkDraft {
    fn new(api: &Arc<Api>, parsed: Result<CreateLinkRequest, Problem>) -> Self {
        let mut mode = RowMode::default();
        let request = parsed.and_then(|mut request| {
            mode = request.mode.take().map(ModeRequest::validate).transpose()?.unwrap_or_default();
            request.keeps_target = mode.needs_link && mode.update.is_some_and(|fields| !fields.has(LinkField::Url));
            Ok(request)
        });
        Self { api: Arc::clone(api), request: Box::new(request), mode }
    }

    /// Waits until there is memory for a row, and parses it.
    pub(crate) async fn parse(api: &Arc<Api>, party: Party, text: &[u8]) -> (Self, Share) {
        let memory = api.capacity.bulk_rows.take(party, account::weight(text).max(least_weight(api))).await;
        (Self::new(api, parse_posted(text)), memory)
    }
}

/// Each row of a bulk request counts as at least this many bytes against its sender's memory limit. So one owner's limit
/// covers just the rows that are created concurrently, and the rows of all senders fit into the queue for new links.
fn least_weight(api: &Api) -> usize {
    ROWS_OF_AN_OWNER as usize / api.create.writes.rows_in_flight()
}

impl Draft for LinkDraft {
    type Error = Problem;

    fn names(&self) -> Vec<&str> {
        (*self.request).as_ref().map_or_default(CreateLinkRequest::names)
    }

    fn mode(&self) -> &RowMode {
        &self.mode
    }

    async fn validate(self, author: Author, idempotency_key: Option<String>) -> Result<CreateRequest, Problem> {
        (*self.request)?.validate(&self.api, author, idempotency_key).await
    }

    fn is_outage(problem: &Problem) -> bool {
        problem.kind() == ProblemKind::Unavailable
    }
}

/// Creates the rows' links. Returns the outcomes in the order of the rows, and what is left of the sender's rate limit.
pub(crate) async fn create_all(
    api: &Api,
    creator: Creator,
    idempotency_key: Option<String>,
    RequestId(request_id): &RequestId,
    rows: BoxStream<'_, Row<LinkDraft>>,
) -> (Vec<Outcome>, Option<Allowance>) {
    let limits = api.clients.limits.clone();
    let bulk = Bulk::new(api.links.clone(), api.callers.clone(), limits, creator, idempotency_key);
    let (mut refusals, mut has_logged) = (Refusals::default(), false);
    let mut failed = |problem: Problem| {
        count(&api.link_metrics, Err(&problem));
        // Log only the first server error, because the other rows usually fail for the same reason.
        if problem.kind().status().is_server_error() && !std::mem::replace(&mut has_logged, true) {
            let work = Work { purpose: Purpose::NewLinks, method: "POST", name: BULK };
            api.failures.note(work, &problem, Some(request_id), TraceContext::current().as_ref());
        }
        refusals.keep(problem)
    };
    let mut details_bytes = 0;
    let mut within_budget = |mut link: RowLink| {
        details_bytes += link.update.details.as_deref().map_or(0, weight);
        link.update.details.take_if(|_| details_bytes > MAX_DETAILS);
        link
    };
    let keep = |outcome| match outcome {
        bulk::Outcome::Done(link) => {
            count(&api.link_metrics, Ok(link.created));
            Outcome::Done(within_budget(link))
        }
        bulk::Outcome::LacksNames(link, problem) => {
            Outcome::LacksNames(Box::new(within_budget(*link)), failed(problem))
        }
        bulk::Outcome::Failed(problem) => Outcome::Failed(failed(problem)),
        bulk::Outcome::Accepted => Outcome::Accepted,
        bulk::Outcome::Limited => {
            api.link_metrics.refused.increment(1);
            Outcome::Limited
        }
    };
    let outcomes = bulk.create_all(rows).map(keep).boxed().collect().await;
    (outcomes, bulk.last_allowance())
}

/// Roughly how many bytes the details take.
fn weight(details: &UpdateDetails) -> usize {
    const PART: usize = 192;
    let values = details.changes.iter().map(|it| it.old.to_string().len() + it.new.to_string().len());
    let names = details.ignored_names.iter().map(|name| name.as_str().len());
    PART + values.chain(names).map(|bytes| PART + bytes).sum::<usize>()
}

/// Creates the links of numbered rows from a file, whose memory is already charged. The results keep their order.
pub async fn create_rows(
    api: &Arc<Api>,
    creator: Creator,
    idempotency_key: String,
    request_id: &RequestId,
    rows: &[(usize, &Record)],
) -> Vec<Answer> {
    let party = account::party();
    let rows = stream::iter(rows)
        .then(|&(number, link)| async move {
            let memory = api.capacity.bulk_rows.take(party, least_weight(api)).await;
            let draft = LinkDraft::new(api, parse_object(link.to_string().as_bytes()));
            Row { number, draft: Ok((draft, memory)) }
        })
        .boxed();
    let (outcomes, allowance) = create_all(api, creator, Some(idempotency_key), request_id, rows).await;
    let result = |outcome| match outcome {
        Outcome::Done(link) => answer_with(api, link),
        Outcome::LacksNames(link, problem) => refused(answer_with(api, *link), &problem),
        Outcome::Accepted => Answer { status: 201, ..Answer::default() },
        Outcome::Failed(problem) => refused(Answer::default(), &problem),
        Outcome::Limited => {
            let excess = allowance.expect("rows are only refused if a limit was reached").excess();
            api.clients.count(&excess);
            refused(Answer::default(), &excess.into())
        }
    };
    outcomes.into_iter().map(result).collect()
}

/// The result of a row that has a link.
pub(crate) fn answer_with(api: &Api, RowLink { key, alias, domain, created, update }: RowLink) -> Answer {
    let Update { changed, was_deleted, kept, details } = update;
    let UpdateDetails { changes: values, last_changed_at, last_changed_by, ignored_names, warning, since_saved } =
        details.map_or_default(|it| *it);
    let names = |fields: FieldSet| fields.names().map(str::to_owned).collect();
    let code = api.code_of(key, alias.as_ref());
    Answer {
        status: if created { 201 } else { 200 },
        short_url: api.short_url(domain, &code),
        code,
        change: Change {
            changed: names(changed),
            was_deleted,
            differences: values,
            kept: names(kept),
            ignored_names: ignored_names.iter().map(ToString::to_string).collect(),
            last_changed_at: last_changed_at.map(|moment| moment.to_string()),
            last_changed_by,
            warning,
            unedited: names(since_saved.unedited),
            overwritten: names(since_saved.overwritten),
            contested: names(since_saved.contested),
            stays_deleted: since_saved.stays_deleted,
        },
        problem: None,
    }
}

fn refused(answer: Answer, problem: &Problem) -> Answer {
    let rejection = Rejection {
        status: problem.kind().status().as_u16(),
        kind: format!("/docs/problems/{}", problem.kind().slug()),
        field: problem.invalid_field().map(Into::into),
        detail: problem.detail().to_owned(),
        ..Rejection::default()
    };
    Answer { status: rejection.status, problem: Some(rejection), ..answer }
}
