//! Exports the state of a member that has stored further commands, and can't know whether they were confirmed.
//!
//! Neither guess is safe. If such a command was confirmed, an export without it could lack a seed, and the import would
//! repeat IDs. If it wasn't, its caller may have sent the next leader another one, such as a creation with a higher
//! start. So the commands are never applied. What they create or change is exported as paused, and an operator says
//! where it continues. Their grants don't matter, because an import skips the IDs since the last applied entry.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::State;
use crate::allocator::{Command, Creation, Export, NamespaceName, PoolAction, Refusal};

/// What an export did about commands that may have been confirmed. The texts are for the operator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Doubts {
    /// The namespaces and patterns that are exported as paused, such as `orders` and `tickets.*`.
    pub paused: BTreeSet<String>,
    /// The changes that the export lacks, and that no pause covers, such as "a change of the pool billing".
    pub left_out: BTreeSet<String>,
}

impl State {
    /// Exports this state, which lacks the `unapplied` commands.
    ///
    /// # Errors
    /// [`Refusal::ImportUnfinished`]
    pub fn export_without(&self, unapplied: &[Command], now_ms: u64) -> Result<(Export, Doubts), Refusal> {
        let mut doubts = Doubts::default();
        if unapplied.is_empty() {
            return Ok((self.export(now_ms)?, doubts));
        }
        let mut state = self.clone();
        for command in unapplied {
            state.doubt(command, &mut doubts);
        }
        Ok((state.export(now_ms)?, doubts))
    }

    fn doubt(&mut self, command: &Command, doubts: &mut Doubts) {
        // Deployment scripts repeat their creations, which changes nothing that exists.
        match command.creation() {
            Some((Creation::Pattern { prefix, .. } | Creation::CompactPattern { prefix, .. }, _)) => {
                if !self.patterns.contains_key(&prefix) {
                    self.doubt_pattern(&prefix, doubts);
                }
            }
            Some((
                Creation::Counter { name, .. } | Creation::CompactCounter { name, .. } | Creation::Shaped { name, .. },
                _,
            )) => {
                if !self.namespaces.contains_key(&name) {
                    self.doubt_namespace(&name, doubts);
                }
            }
            None => self.doubt_change(command, doubts),
        }
    }

    fn doubt_change(&mut self, command: &Command, doubts: &mut Doubts) {
        let left_out = match command {
            Command::UpdateNamespace { name, .. }
            | Command::RaiseFloor { namespace: name, .. }
            | Command::RaiseLimit { namespace: name, .. }
            | Command::LowerLimit { namespace: name, .. }
            | Command::SetRetired { namespace: name, .. }
            | Command::Pause { namespace: name }
            | Command::RevokeBelow { namespace: name, .. }
            | Command::Resume { namespace: name, .. } => return self.doubt_namespace(name, doubts),
            Command::Pattern { prefix, .. } => return self.doubt_pattern(prefix, doubts),
            Command::Pool { name, action: PoolAction::Create(_) | PoolAction::Resize(_) } => {
                format!("a change of the pool {name}")
            }
            Command::MoveEpoch { .. } => "a change of the Snowflake epoch".to_owned(),
            Command::Restore | Command::Repair | Command::Recover(_) | Command::RecoverFrom { .. } => {
                "a repair or recovery".to_owned()
            }
            Command::ResetTime => "a reset of the time".to_owned(),
            _ => return,
        };
        doubts.left_out.insert(left_out);
    }

    fn doubt_namespace(&mut self, name: &NamespaceName, doubts: &mut Doubts) {
        if name.is_links() {
            // The database knows which link keys were issued, and nodes raise this floor by themselves.
        } else if self.namespaces.contains_key(name) {
            self.set_paused(name, true);
            doubts.paused.insert(name.to_string());
        } else {
            doubts.left_out.insert(format!("the namespace {name}"));
            // Its pattern would create it again at its first use, without its seed or its own start.
            if let Some(prefix) = self.prefix_of(name).cloned() {
                self.doubt_pattern(&prefix, doubts);
            }
        }
    }

    fn doubt_pattern(&mut self, prefix: &NamespaceName, doubts: &mut Doubts) {
        if let Some(pattern) = self.patterns.get_mut(prefix) {
            pattern.paused = true;
            doubts.paused.insert(format!("{prefix}*"));
        } else {
            doubts.left_out.insert(format!("the pattern {prefix}*"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::allocator::{NamespaceSpec, PatternAction, Reply, Stamped};
    use crate::snowflake::WorkerRange;

    const SPEC: NamespaceSpec = NamespaceSpec::contiguous(1, 1 << 53, 100);

    fn name(text: &str) -> NamespaceName {
        text.parse().unwrap()
    }

    fn create(text: &str) -> Command {
        Command::CreateNamespace { name: name(text), spec: SPEC }
    }

    fn create_pattern(prefix: &str) -> Command {
        let action = PatternAction::Create { spec: SPEC, ordered: true, max_namespaces: 9 };
        Command::Pattern { prefix: name(prefix), action }
    }

    fn state_after(at_ms: u64, commands: Vec<Command>) -> State {
        let mut state = State::default();
        for command in commands {
            let reply = state.apply(&Stamped { at_ms, command });
            assert!(!matches!(reply, Reply::Refused(_)), "{reply:?}");
        }
        state
    }

    fn applied() -> State {
        state_after(1_000, vec![create("links"), create("orders"), create_pattern("tickets.")])
    }

    #[test]
    fn grants_first_uses_and_repeated_creations_change_no_export() {
        let unapplied = [
            Command::Take { namespace: name("orders"), count: 5 },
            Command::BeginNamespace { name: name("tickets.a") },
            Command::RaiseFloor { namespace: name("links"), floor: 7 },
            create("orders"),
            create_pattern("tickets."),
        ];
        let expected = (applied().export(9_000).unwrap(), Doubts::default());
        assert_eq!(applied().export_without(&unapplied, 9_000).unwrap(), expected);
    }

    #[test]
    fn what_may_have_changed_is_paused_and_named() {
        let unapplied = [
            Command::RaiseFloor { namespace: name("orders"), floor: 500 },
            create("tickets.large"),
            create("invoices"),
            create_pattern("bills."),
            Command::for_pool(name("java"), PoolAction::Create(WorkerRange::new(0, 8).unwrap())),
            Command::Repair,
        ];
        let (export, doubts) = applied().export_without(&unapplied, 9_000).unwrap();
        assert_eq!(Vec::from_iter(doubts.paused), ["orders", "tickets.*"]);
        assert_eq!(
            Vec::from_iter(doubts.left_out).join(", "),
            "a change of the pool java, a repair or recovery, the namespace invoices, the namespace tickets.large, \
             the pattern bills.*"
        );
        let mut imported = state_after(9_000, export.import_commands());
        imported.apply(&Stamped { at_ms: 9_000, command: Command::BeginNamespace { name: name("tickets.large") } });
        assert_eq!(*imported.paused(), [name("orders"), name("tickets.large")].into());
        assert_eq!(imported.floor(&name("orders")), Some(1));
        assert_eq!(imported.worker_pools(9_000).pools.len(), 1);
    }
}
