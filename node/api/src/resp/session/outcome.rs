//! Tells the log and the metrics how a connection's commands have ended for their client: late, refused, or never.

use std::time::Duration;

use stint_model::access::ApiKeyHash;
use stint_model::access::identity::Credential;
use stint_telemetry::episodes::milliseconds;
use stint_telemetry::metrics::Port;

use super::{INCREMENTS, Session};
use crate::problem::{Key, Problem, Refused, SLOW, Wait, WaitEnd};
use crate::resp::answer::Answer;

impl Session<'_> {
    /// Whether a command has failed because of the server since this was last called.
    pub(in crate::resp) fn take_failure(&mut self) -> bool {
        std::mem::take(&mut self.has_failed)
    }

    /// Notes that the commands which were just answered have waited, and whether the client has left meanwhile.
    pub(in crate::resp) fn note_wait(&self, elapsed: Duration, has_left: bool) {
        tracing::debug!(elapsed_ms = milliseconds(elapsed), "commands on the Redis port were answered");
        if elapsed >= SLOW {
            let end =
                if has_left { WaitEnd::Abandoned { counts: self.is_signed_in() } } else { WaitEnd::Answered(None) };
            let wait = Wait { port: Port::Resp, work: INCREMENTS, elapsed, end, request_id: None, trace: None };
            self.commands.failures.waits.note(&wait);
        }
    }

    pub(super) fn note_problem(&mut self, problem: &Problem) {
        self.has_failed |= problem.kind().status().is_server_error();
        self.commands.failures.note(INCREMENTS, problem, None, None);
        self.commands.failures.refusals.note(&refused(&self.logged_key), problem);
    }

    /// Logs that this API key doesn't work. Returns what is known about it.
    pub(super) fn note_invalid_key(&self, hash: ApiKeyHash) -> Key {
        let key = Key::invalid(self.commands.callers.former_sender(hash));
        self.commands.failures.refusals.note_invalid_key(&refused(&key));
        key
    }

    /// Notes that the database couldn't tell whether this API key works.
    pub(super) fn note_unchecked_key(&self, hash: ApiKeyHash) {
        if !self.commands.callers.has_seen(&Credential::Key { hash, team: None }) {
            self.commands.failures.of_strangers.count(Port::Resp);
        }
    }

    pub(super) fn not_signed_in(&self) -> Answer {
        self.commands.failures.refusals.note_invalid_key(&refused(&self.logged_key));
        Answer::error("NOAUTH", "send an API key as the password")
    }
}

const fn refused(key: &Key) -> Refused<'_> {
    Refused { port: Port::Resp, work: INCREMENTS, key, request_id: None, trace: None }
}
