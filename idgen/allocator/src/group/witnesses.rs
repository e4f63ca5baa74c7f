//! The leader's check of a caller's token. It is the check of `rollback`, except for tokens that a copy has issued.
//!
//! To rehearse a restore, an operator starts a copy beside the running group. The copy has the same identity and key,
//! and has recovered once more. A test client that then returns to the real group brings a recovery that the group
//! doesn't know, exactly as if a rollback had lost it. The difference is that a rollback stops all members, and loses
//! only what happened between the last entry that it keeps and the next start.

use async_trait::async_trait;

use super::Group;
use crate::codec::{decode_record, encode_record};
use crate::ports::coordination::CoordinationError;
use crate::recent_entries::Progress;
use crate::rpc::{WitnessRequest, path};
use crate::witnesses::{Contact, Seal, Verdict};
use crate::write_probe::NO_CHANGE;

impl Group {
    /// Checks what the node has `seen`, and then the token. Also returns the leader's progress.
    pub(crate) async fn verify_after(
        &self,
        seen: Option<Progress>,
        request: WitnessRequest,
        may_forward: bool,
    ) -> Result<(Verdict, Option<Progress>), CoordinationError> {
        let within = self.proposer.submit_timeout;
        if may_forward && let Some(asked) = self.ask_leader(path::WITNESS, seen, encode_record(&request), within).await
        {
            let answer = asked?;
            let verdict = decode_record(answer.body()).map_err(CoordinationError::unavailable)?;
            return Ok((verdict, Progress::of_headers(answer.headers())));
        }
        // Only a leader may say that the log has an entry: a follower can have escaped the rollback of the others.
        self.leading().ok_or_else(|| CoordinationError::unavailable("this member doesn't lead"))?;
        self.check_for_rollback(seen).await?;
        let WitnessRequest { progress, api_key } = request;
        if self.is_of_copy(progress) {
            // A deposed leader doesn't know the latest recovery either. The commit proves that this one isn't.
            self.propose(NO_CHANGE).await?;
            if self.is_of_copy(progress) {
                return Ok((Verdict::OfCopy, self.progress()));
            }
        }
        self.check_witness(progress, api_key).await?;
        Ok((Verdict::Settled, self.progress()))
    }

    /// Like [`Self::verify_after`], for a caller without a valid API key. Returns only the leader's progress.
    pub(crate) async fn verify_without_key_after(
        &self,
        seen: Option<Progress>,
        token: Progress,
        may_forward: bool,
    ) -> Result<Option<Progress>, CoordinationError> {
        let within = self.proposer.submit_timeout;
        if may_forward
            && let Some(asked) = self.ask_leader(path::WITNESS_WITHOUT_KEY, seen, encode_record(&token), within).await
        {
            return Ok(Progress::of_headers(asked?.headers()));
        }
        self.leading().ok_or_else(|| CoordinationError::unavailable("this member doesn't lead"))?;
        self.check_for_rollback(seen).await?;
        if !self.is_of_copy(token) {
            self.check_witness_without_key(token).await?;
        }
        Ok(self.progress())
    }

    /// Whether a token names a recovery that this group doesn't know, although it was running at that time.
    fn is_of_copy(&self, token: Progress) -> bool {
        let Some(own) = self.progress() else { return false };
        let at_ms = token.position.restored_at_ms;
        let is_unknown = token.generation > own.generation
            || (token.generation == own.generation && at_ms != own.position.restored_at_ms);
        is_unknown
            && token.run != own.run
            && !self.state.read(|replica| replica.outages.iter().any(|outage| outage.contains(&at_ms)))
    }
}

#[async_trait]
impl Contact for Group {
    fn seal(&self) -> Option<Seal> {
        if let Some(seal) = self.seal.get() {
            return Some(*seal);
        }
        // The state records all members before the first of them is replaced.
        let key = self.state.read(|replica| match replica.state.members().next() {
            Some((_, incarnation)) => Some(incarnation),
            None => u128::from_str_radix(&replica.membership.nodes().next()?.1.incarnation, 16).ok(),
        })?;
        let seal = Seal::new(&self.cluster.id, key)?;
        Some(*self.seal.get_or_init(|| seal))
    }

    fn known_progress(&self) -> Option<Progress> {
        self.progress()
    }

    fn advance(&self, _: Progress) -> bool {
        false
    }

    fn hears_leader(&self) -> bool {
        self.leader().is_some()
    }

    async fn verify(&self, progress: Progress, api_key: Option<&str>) -> Result<Verdict, CoordinationError> {
        let request = WitnessRequest { progress, api_key: api_key.map(str::to_owned) };
        Ok(self.verify_after(None, request, true).await?.0)
    }

    async fn verify_without_key(&self, progress: Progress) -> Result<(), CoordinationError> {
        self.verify_without_key_after(None, progress, true).await.map(drop)
    }
}
