//! Creates links from rows in the API's format, and counts the outcomes. Bulk requests and the import page share this.

use std::sync::Arc;

use futures_util::stream::BoxStream;
use futures_util::{StreamExt as _, stream};
use stint_import::Record;
use stint_model::ports::trace::TraceContext;
use stint_service::bulk::{self, Bulk, Draft, Row};
use stint_service::create::{Author, CreateRequest};
use stint_service::creator::Creator;
use stint_service::limits::Allowance;
use stint_service::links::{RowMode, Update};
use stint_tasks::shares::{Party, Share};
use stint_telemetry::failing::{Purpose, Work};

use super::refusals::Refusals;
use crate::http::account;
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{parse_fields, parse_object};
use crate::http::layers::BULK;
use crate::http::new_links::count;
use crate::http::state::{Api, RequestId};
use crate::http::wire::links::CreateLinkRequest;
use crate::http::wire::links::mode::ModeRequest;

/// Each row of a bulk request counts as at least this many bytes against its sender's memory limit. It is low enough
/// that one owner's limit covers all rows that are created concurrently, and high enough that the rows of all senders
/// fit into the queue for new links.
const LEAST_WEIGHT: usize = 8 << 10;

pub(crate) type Outcome = bulk::Outcome<Arc<Problem>>;

pub(crate) struct LinkDraft {
    api: Arc<Api>,
    request: Box<Result<CreateLinkRequest, Problem>>,
    mode: RowMode,
}

/// The link of an imported row. In a dry run, a new link has no code or short URL.
#[derive(Default)]
pub struct Made {
    /// The link's alias, or its code if it has none.
    pub code: String,
    pub short_url: String,
    /// Whether the link is new. For a retried row, whether the first attempt created the link.
    pub created: bool,
    pub update: Update,
}

impl LinkDraft {
    fn new(api: &Arc<Api>, parsed: Result<CreateLinkRequest, Problem>) -> Self {
        let mut mode = RowMode::default();
        let request = parsed.and_then(|mut request| {
            mode = request.mode.take().map(ModeRequest::validate).transpose()?.unwrap_or_default();
            Ok(request)
        });
        Self { api: Arc::clone(api), request: Box::new(request), mode }
    }

    /// Waits until there is memory for a row, and parses it.
    pub(crate) async fn parse(api: &Arc<Api>, party: Party, text: &[u8]) -> (Self, Share) {
        let memory = api.capacity.bulk_rows.take(party, account::weight(text).max(LEAST_WEIGHT)).await;
        (Self::new(api, parse_object(text)), memory)
    }
}

impl Draft for LinkDraft {
    type Error = Problem;

    fn names(&self) -> Vec<&str> {
        (*self.request).as_ref().map(CreateLinkRequest::names).unwrap_or_default()
    }

    fn mode(&self) -> RowMode {
        self.mode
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
    let keep = |outcome| match outcome {
        bulk::Outcome::Done { key, alias, domain, created, update } => {
            count(&api.link_metrics, Ok(created));
            Outcome::Done { key, alias, domain, created, update }
        }
        bulk::Outcome::Failed(problem) => {
            count(&api.link_metrics, Err(&problem));
            // Log only the first server error, because the other rows usually fail for the same reason.
            if problem.kind().status().is_server_error() && !std::mem::replace(&mut has_logged, true) {
                let work = Work { purpose: Purpose::NewLinks, method: "POST", name: BULK };
                api.failures.note(work, &problem, request_id, TraceContext::current().as_ref());
            }
            Outcome::Failed(refusals.keep(problem))
        }
        bulk::Outcome::Accepted => Outcome::Accepted,
        bulk::Outcome::Limited => {
            api.link_metrics.refused.increment(1);
            Outcome::Limited
        }
    };
    let outcomes = bulk.create_all(rows).map(keep).boxed().collect().await;
    (outcomes, bulk.last_allowance())
}

/// Creates the links of numbered rows from a file, whose memory is already charged. The results keep their order.
pub async fn create_rows(
    api: &Arc<Api>,
    creator: Creator,
    idempotency_key: String,
    request_id: &RequestId,
    rows: &[(usize, &Record)],
) -> Vec<Result<Made, Arc<Problem>>> {
    let party = account::party();
    let rows = stream::iter(rows)
        .then(|&(number, link)| async move {
            let memory = api.capacity.bulk_rows.take(party, LEAST_WEIGHT).await;
            let draft = LinkDraft::new(api, parse_fields(link.fields()));
            Row { number, draft: Ok((draft, memory)) }
        })
        .boxed();
    let (outcomes, allowance) = create_all(api, creator, Some(idempotency_key), request_id, rows).await;
    let result = |outcome| match outcome {
        Outcome::Done { key, alias, domain, created, update } => {
            let code = api.code_of(key, alias.as_ref());
            Ok(Made { short_url: api.short_url(domain, &code), code, created, update })
        }
        Outcome::Accepted => Ok(Made { created: true, ..Made::default() }),
        Outcome::Failed(problem) => Err(problem),
        Outcome::Limited => {
            let excess = allowance.expect("rows are only refused if a limit was reached").excess();
            api.clients.count(&excess);
            Err(Arc::new(excess.into()))
        }
    };
    outcomes.into_iter().map(result).collect()
}
