//! Creates or updates many links for one request, while its rows arrive. If a row fails, the others are kept.
//!
//! Of two rows with the same name, the first gets it. Once the rate limit is reached or a dependency is down, all
//! further rows are refused, so that the sender knows where to continue.

mod name_locks;

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::try_join_all;
use futures_util::{Stream, StreamExt as _, stream};
use parking_lot::Mutex;
use stint_idgen::Key;
use stint_model::access::permit::{Denied, Permit, WriteLinks};
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::short_domain::DomainId;
use stint_model::ports::store_error::StoreError;
use stint_tasks::shares::Share;
use tokio::sync::{Semaphore, SemaphorePermit};

use self::name_locks::NameLocks;
use super::create::creator::{Creator, Interruption};
use super::create::{CreateError, CreateLinks, CreateRequest, CreatedLink};
use super::manage::{LinkError, ManageLinks, RowMode, Update, UpdatedRow};
use crate::access::author::Author;
use crate::access::keys::IdentifyCallers;
use crate::access::limits::{Allowance, RateLimits};

/// The maximum number of rows that are charged to the sender's rate limit in one call.
const ADMITTED_TOGETHER: usize = 256;
/// How many rows update existing links concurrently. Each update needs its own read, and a low limit keeps the team's
/// other edits from waiting long.
const UPDATED_TOGETHER: usize = 4;

/// An unvalidated row of a bulk request, as an entry point parsed it. It is validated just before it is processed.
pub trait Draft: Send + Sync {
    /// The entry point's form of errors.
    type Error: From<CreateError> + From<LinkError> + From<Denied> + From<Interruption> + Send + Sync;

    /// All link names that the row asks for.
    fn names(&self) -> Vec<&str>;

    fn mode(&self) -> &RowMode;

    fn validate(
        self,
        author: Author,
        idempotency_key: Option<String>,
    ) -> impl Future<Output = Result<CreateRequest, Self::Error>> + Send;

    /// Whether an error means that a dependency is unreachable.
    fn is_outage(error: &Self::Error) -> bool;
}

pub struct Row<D: Draft> {
    /// The row's number. A retry with the same idempotency key and row number never creates a second link.
    pub number: usize,
    /// The parsed row, and its permit from the memory budget, which is held until the link is created. An error if
    /// reading the input failed at this row.
    pub draft: Result<(D, Share), D::Error>,
}

/// The result of a row. Keep it small, because a request holds the results of all its rows in memory.
pub enum Outcome<E> {
    Done(RowLink),
    /// The row has updated its link, but couldn't add its new names.
    LacksNames(Box<RowLink>, E),
    /// In a dry run: the new link passed all checks.
    Accepted,
    Failed(E),
    /// Refused by the rate limit in [`Bulk::last_allowance`].
    Limited,
}

/// The link of a row.
pub struct RowLink {
    pub key: Key,
    pub alias: Option<Alias>,
    pub domain: Option<DomainId>,
    /// Whether the link is new. For a repeated row, whether it was new the first time.
    pub created: bool,
    pub update: Update,
}

/// What the rows of one request share.
pub struct Bulk {
    links: ManageLinks,
    callers: IdentifyCallers,
    limits: RateLimits,
    creator: Creator,
    idempotency_key: Option<String>,
    /// Set when a dependency is unreachable. Later rows are then not tried, because each would wait for it.
    gave_up: AtomicBool,
    allowance: Mutex<Option<Allowance>>,
    /// Lets one row with a password proceed at a time. A thousand queued hashes would exceed the hashing timeout.
    hashing: tokio::sync::Mutex<()>,
    names: NameLocks,
    updating: Semaphore,
}

impl Bulk {
    pub fn new(
        links: ManageLinks,
        callers: IdentifyCallers,
        limits: RateLimits,
        creator: Creator,
        idempotency_key: Option<String>,
    ) -> Self {
        Self {
            links,
            callers,
            limits,
            creator,
            idempotency_key,
            gave_up: AtomicBool::new(false),
            allowance: Mutex::default(),
            hashing: tokio::sync::Mutex::default(),
            names: NameLocks::default(),
            updating: Semaphore::new(UPDATED_TOGETHER),
        }
    }

    /// Creates the links of these rows. The outcomes have the same order.
    pub fn create_all<D: Draft>(
        &self,
        rows: impl Stream<Item = Row<D>> + Send,
    ) -> impl Stream<Item = Outcome<D::Error>> + Send {
        let admitted = rows.ready_chunks(ADMITTED_TOGETHER).then(|rows| self.admit(rows)).flat_map(stream::iter);
        admitted.map(|row| self.outcome(row)).buffered(self.links.create.writes.rows_in_flight())
    }

    /// What was left of the sender's allowance at the last check, if there is a limit.
    pub fn last_allowance(&self) -> Option<Allowance> {
        *self.allowance.lock()
    }

    /// Takes as many of these rows from the sender's allowance as it has left; the others become `None`. Rows that an
    /// earlier request with the same idempotency key created are free.
    async fn admit<D: Draft>(&self, rows: Vec<Row<D>>) -> Vec<Option<Row<D>>> {
        if let Err(cause) = self.check_sender().await {
            return rows.iter().map(|row| Some(Row { number: row.number, draft: Err(cause.clone().into()) })).collect();
        }
        let known = self.created_before(rows.iter().map(|row| row.number).collect()).await;
        let is_free = |row: &Row<D>| {
            row.draft.as_ref().map_or(true, |(draft, _)| draft.mode().is_dry_run) || known.contains(&row.number)
        };
        let wanted = u32::try_from(rows.iter().filter(|row| !is_free(row)).count()).unwrap_or(u32::MAX);
        let mut granted = 0..wanted;
        if self.last_allowance().is_some_and(|allowance| allowance.is_short()) {
            granted.end = 0;
        } else if let Some(allowance) = self.creator.take(&self.limits, wanted).await {
            granted.end = allowance.taken.granted;
            *self.allowance.lock() = Some(allowance);
        }
        rows.into_iter().map(|row| (is_free(&row) || granted.next().is_some()).then_some(row)).collect()
    }

    /// Checks that the sender may still create links, and that the service was available so far.
    async fn check_sender(&self) -> Result<(), Interruption> {
        self.check_available()?;
        self.creator.check_again(&self.callers).await
    }

    fn check_available(&self) -> Result<(), Interruption> {
        if self.gave_up.load(Ordering::Relaxed) { Err(Interruption::EarlierOutage) } else { Ok(()) }
    }

    /// Which of the rows an earlier request created. Only needed if there is a limit.
    async fn created_before(&self, numbers: Vec<usize>) -> HashSet<usize> {
        let Some(key) = self.idempotency_key.as_ref().filter(|_| self.creator.is_limited()) else {
            return HashSet::new();
        };
        repeated_rows(&self.links, &self.creator, key, numbers).await
    }

    async fn outcome<D: Draft>(&self, admitted: Option<Row<D>>) -> Outcome<D::Error> {
        let Some(row) = admitted else { return Outcome::Limited };
        let outcome = self.create(row).await.unwrap_or_else(Outcome::Failed);
        if let Outcome::Failed(error) | Outcome::LacksNames(_, error) = &outcome {
            self.gave_up.fetch_or(D::is_outage(error), Ordering::Relaxed);
        }
        outcome
    }

    async fn create<D: Draft>(&self, row: Row<D>) -> Result<Outcome<D::Error>, D::Error> {
        let (draft, _memory) = row.draft?;
        let _names = self.names.take(draft.names()).await;
        self.check_available()?;
        let mode = draft.mode().clone();
        // With a key, the row is hashed. A dry run stores nothing, so it can save that time.
        let idempotency_key =
            self.idempotency_key.as_ref().filter(|_| !mode.is_dry_run).map(|key| row_key(key, row.number));
        let request = draft.validate(self.creator.author, idempotency_key).await?;
        let _hashing = if request.password.is_some() { Some(self.hashing.lock().await) } else { None };
        if request.password.is_some() {
            self.check_sender().await?;
        }
        let done = |link: &Link, created, update| RowLink {
            key: link.key,
            alias: link.alias.clone(),
            domain: link.domain(),
            created,
            update,
        };
        if mode.update.is_some()
            && let Some(UpdatedRow { link, update, names_error }) = Box::pin(self.update::<D>(&request, &mode)).await?
        {
            let link = done(&link, false, update);
            return Ok(match names_error {
                Some(error) => Outcome::LacksNames(Box::new(link), error.into()),
                None => Outcome::Done(link),
            });
        }
        if mode.needs_link {
            return Err(LinkError::NoLinkToUpdate.into());
        }
        if mode.needs_password {
            return Err(LinkError::NoPassword.into());
        }
        if mode.is_dry_run {
            Box::pin(self.links.create.dry_run(self.creator.author, &request)).await?;
            if mode.update.is_some() {
                Box::pin(self.foresee_taken_names::<D>(&request)).await?;
            } else if let Some(link) = Box::pin(self.links.create.foresee_own_name(&request)).await? {
                return Ok(Outcome::Done(done(&link, false, Update::default())));
            }
            return Ok(Outcome::Accepted);
        }
        let CreatedLink { link, created } =
            self.links.create.create(self.creator.author, CreateRequest { is_bulk: true, ..request }).await?;
        Ok(Outcome::Done(done(&link, created, Update::default())))
    }

    async fn update<D: Draft>(&self, request: &CreateRequest, mode: &RowMode) -> Result<Option<UpdatedRow>, D::Error> {
        let (_turn, writer) = self.turn_to_update::<D>().await?;
        Ok(self.links.update_row(request, mode, &writer).await?)
    }

    async fn foresee_taken_names<D: Draft>(&self, request: &CreateRequest) -> Result<(), D::Error> {
        let (_turn, writer) = self.turn_to_update::<D>().await?;
        Ok(self.links.foresee_taken_names(request, &writer).await?)
    }

    /// Waits for one of the [`UPDATED_TOGETHER`] turns, and then checks that the sender may still change links.
    async fn turn_to_update<D: Draft>(&self) -> Result<(Option<SemaphorePermit<'_>>, Permit<WriteLinks>), D::Error> {
        let turn = self.updating.acquire().await.ok();
        self.check_available()?;
        Ok((turn, self.creator.writer::<D::Error>(&self.callers).await?))
    }
}

/// Which of these rows an earlier request with the idempotency key `key` has created.
async fn repeated_rows(links: &ManageLinks, creator: &Creator, key: &str, numbers: Vec<usize>) -> HashSet<usize> {
    let mut used = HashSet::new();
    for numbers in numbers.chunks(ADMITTED_TOGETHER) {
        let keys = numbers.iter().map(|number| row_key(key, *number)).collect();
        used.extend(links.create.find_used(creator.author.owner(), keys).await);
    }
    numbers.into_iter().filter(|number| used.contains(&row_key(key, *number))).collect()
}

/// The links of those rows that an earlier request with the idempotency key `key` has created, as they are now. Links
/// that belong to another team by now are left out.
pub async fn links_of_rows(
    links: &ManageLinks,
    creator: &Creator,
    key: &str,
    numbers: &[usize],
) -> Result<HashMap<usize, Link>, StoreError> {
    let (owner, store) = (creator.author.owner(), &links.create.store);
    let mut found = HashMap::new();
    for numbers in numbers.chunks(ADMITTED_TOGETHER) {
        let rows: HashMap<_, _> = numbers.iter().map(|number| (row_key(key, *number), *number)).collect();
        let requests = store.find_requests(owner, rows.keys().cloned().collect()).await?;
        let stored = try_join_all(requests.iter().map(|request| store.find(request.link))).await?;
        for (request, link) in requests.iter().zip(stored) {
            found.extend(link.filter(|link| link.owner == owner).map(|link| (rows[&request.idempotency.key], link)));
        }
    }
    Ok(found)
}

/// Lets [`links_of_rows`] find these links under further numbers, for as long as an idempotency key lasts.
pub async fn note_rows(
    links: &ManageLinks,
    creator: &Creator,
    key: &str,
    rows: &[(usize, Key)],
) -> Result<(), StoreError> {
    let CreateLinks { store, retention, .. } = &*links.create;
    for rows in rows.chunks(ADMITTED_TOGETHER) {
        let rows = rows.iter().map(|(number, link)| (row_key(key, *number), *link)).collect();
        store.note_requests(creator.author.owner(), rows, retention.stamp()).await?;
    }
    Ok(())
}

/// The idempotency key of one row.
fn row_key(key: &str, number: usize) -> String {
    format!("{key}#{number}")
}
