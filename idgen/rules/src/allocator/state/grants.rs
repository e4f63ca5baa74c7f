//! Grants blocks of IDs to nodes, records how far they were used, and forgets old grants.
//!
//! A block begins at its namespace's floor, and the same step raises the floor to the block's end
//! ([`Namespace::take_range`]). That alone keeps IDs unique. The rest of this file is bookkeeping. The last reply to
//! each holder makes retries idempotent. The record of each grant says who got which IDs, and is *live* until the
//! holder reports how many of them it has used, or is forgotten. Forgetting either can cause a gap, but never a
//! repeated ID.

use super::holders::{GrantRequest, Holder};
use super::records::RecordedGrant;
use super::{HOLDER_TTL, MAX_HOLDERS, MAX_LIVE_GRANTS, Namespace, State};
use crate::allocator::{Grant, GrantId, HolderId, NamespaceName, Refusal, Reply};

/// How many grants and holders one log entry can forget, so that applying it never takes long.
const MAX_FORGOTTEN_PER_ENTRY: u32 = 64;

const HOLDER_TTL_MS: u64 = HOLDER_TTL.as_secs() * 1_000;

impl State {
    /// Replies to a request for IDs. A new request number gets a decision, the last number gets the same reply again,
    /// and lower numbers are refused as stale.
    ///
    /// A node that gets no answer can't know whether its request was committed: the leader may have died just before or
    /// just after the commit. So it sends the request again, and the log may contain it twice. If the second copy got a
    /// new block, the first block would become a gap and count against the quota. A copy can also arrive after the
    /// holder's next request. Nobody waits for its reply any more, so it gets no block.
    ///
    /// Refusals are remembered too, so a retry always gets the same reply. If the reason can change (no IDs left, no
    /// such namespace), the holder must ask again with the next number.
    pub(super) fn grant(
        &mut self,
        (namespace, want): (&NamespaceName, u64),
        holder: HolderId,
        label: &str,
        request: u64,
    ) -> Result<Reply, Refusal> {
        let asked = GrantRequest { namespace: namespace.clone(), want };
        let known = self.holders.touch(holder, self.clock_ms);
        // Request numbers begin at 1, so 0 can stand for a holder that has sent none.
        let last = known.map_or(0, |known| known.request);
        if request < last || request == 0 {
            return Err(Refusal::StaleRequest { last });
        }
        if let Some(known) = known
            && known.request == request
        {
            return if known.asked == asked { Ok(known.reply.clone()) } else { Err(Refusal::RequestReused(request)) };
        }
        // These two refusals aren't stored as the holder's last reply. Older nodes can't decode them and retry with the
        // same request number, which must succeed once the namespace grants IDs again.
        self.check_not_retired(namespace)?;
        self.check_not_paused(namespace)?;
        let reply = self.take(namespace, want, holder).map_or_else(Reply::Refused, Reply::Granted);
        self.holders.answer(holder, self.clock_ms, Holder::new(label, request, asked, reply.clone()));
        if let Reply::Granted(grant) = &reply {
            self.holders.hold(holder, grant.id, grant.range.len());
        }
        Ok(reply)
    }

    /// Takes the next range from a namespace, and records it as a live grant.
    fn take(&mut self, name: &NamespaceName, want: u64, holder: HolderId) -> Result<Grant, Refusal> {
        let namespace = self.namespaces.get_mut(name).ok_or_else(|| Refusal::UnknownNamespace(name.clone()))?;
        if self.ordered.contains(name) {
            return Err(Refusal::Ordered(name.clone()));
        }
        if want == 0 {
            return Err(Refusal::NoIdsRequested);
        }
        let range = namespace.take_range(name, want)?;
        self.last_grant += 1;
        let id = GrantId(self.last_grant);
        let granted_at_ms = self.clock_ms;
        self.records.add(name, id, RecordedGrant { range, holder, granted_at_ms });
        Ok(Grant { id, namespace: name.clone(), range, holder, granted_at_ms })
    }

    /// Records how far a grant was used. This changes only the statistics.
    ///
    /// The unused IDs are never granted again, even if they lie just below the floor. Lowering the floor would save a
    /// gap, but uniqueness would then depend on each node's report being right, and a later block could begin below the
    /// end of an earlier one.
    pub(super) fn record_return(&mut self, holder: HolderId, id: GrantId, used_to: u64) -> Result<Reply, Refusal> {
        self.holders.touch(holder, self.clock_ms);
        let grant = self.records.find_live(id).ok_or(Refusal::GrantNotLive(id))?;
        if grant.holder != holder {
            return Err(Refusal::ForeignGrant);
        }
        let range = grant.range;
        if used_to < range.start() || used_to > range.end() {
            return Err(Refusal::OutsideGrant { used_to });
        }
        let unused = range.end() - used_to;
        let totals = &mut self.end(id, Some(used_to)).totals;
        totals.used += used_to - range.start();
        totals.returned += unused;
        Ok(Reply::Returned { unused })
    }

    /// Forgets holders and grants that are too old or above the limits, starting with the holder that was silent
    /// longest and the oldest grant.
    ///
    /// A node that is killed never reports on its blocks, so without this the state would grow with every crash. It
    /// runs as a part of applying each command, and not on a timer, so that all members forget the same things at the
    /// same position in the log.
    pub(super) fn forget(&mut self) {
        for _ in 0..MAX_FORGOTTEN_PER_ENTRY {
            if let Some(holder) = self.holder_to_forget() {
                // A live grant refers to its holder, so the holder's grants end first, one in each step.
                match self.holders.first_held(holder) {
                    Some(grant) => self.mark_lost(grant),
                    None => self.holders.forget(holder),
                }
            } else if self.records.live_len() > MAX_LIVE_GRANTS
                && let Some(grant) = self.records.oldest_live()
            {
                self.mark_lost(grant);
            } else {
                return;
            }
        }
    }

    /// The holder that was silent longest, if that is too long, or there are too many holders.
    fn holder_to_forget(&self) -> Option<HolderId> {
        let (seen_ms, holder) = self.holders.longest_silent()?;
        let has_expired = self.clock_ms.saturating_sub(seen_ms) >= HOLDER_TTL_MS;
        let are_too_many = self.holders.len() > MAX_HOLDERS;
        if has_expired || are_too_many { Some(holder) } else { None }
    }

    fn mark_lost(&mut self, id: GrantId) {
        let Some(len) = self.records.find_live(id).map(|grant| grant.range.len()) else { return };
        self.end(id, None).totals.lost += len;
    }

    /// Ends a live grant. The caller adds its IDs to the totals.
    fn end(&mut self, id: GrantId, used_to: Option<u64>) -> &mut Namespace {
        let (name, grant) = self.records.end(id, used_to).expect("the caller found the grant live");
        self.holders.release(grant.holder, id);
        let namespace = self.namespaces.get_mut(&name).expect("namespaces are never removed");
        namespace.totals.live -= grant.range.len();
        namespace
    }
}
