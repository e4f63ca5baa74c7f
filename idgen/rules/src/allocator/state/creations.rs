//! Creates namespaces and patterns safely after a restore from backup, which may have lost an earlier one of that name.
//!
//! **Invariant: a new namespace has skipped all IDs that it may have issued before, or is paused**, unless its creator
//! says that it never existed.

use super::State;
use super::namespaces::{Namespace, Order};
use crate::allocator::{Creation, NamespaceName, NamespaceSpec, PatternAction, Refusal, Reply, Shape};

impl State {
    pub(super) fn create(&mut self, creation: &Creation, never_existed: bool) -> Result<Reply, Refusal> {
        let (name, reply) = match *creation {
            Creation::Counter { ref name, spec, ordered } => {
                (name, self.create_namespace(name, spec, Order::of(ordered), None)?)
            }
            Creation::CompactCounter { ref name, spec } => {
                (name, self.create_namespace(name, spec, Order::Compact, None)?)
            }
            Creation::CompactPattern { ref prefix, spec, max_namespaces } => {
                (prefix, self.create_pattern(prefix, spec, Order::Compact, max_namespaces)?)
            }
            Creation::Shaped { ref name, ref shape, key, quota, max_block } => {
                (name, self.create_shaped(name, (shape, key), (quota, max_block))?)
            }
            Creation::Pattern { ref prefix, spec, ordered, max_namespaces } => {
                (prefix, self.create_pattern(prefix, spec, Order::of(ordered), max_namespaces)?)
            }
        };
        match reply {
            Reply::Pattern { mut status, created: true }
                if !never_existed && self.cannot_skip(status.spec, self.compact.patterns.contains(name)) =>
            {
                self.apply_to_pattern(name, PatternAction::Pause)?;
                status.paused = true;
                Ok(Reply::Pattern { status, created: true })
            }
            Reply::Namespace { spec, created: true } => {
                self.decide_pause(name, spec, never_existed);
                Ok(reply)
            }
            _ => Ok(reply),
        }
    }

    fn decide_pause(&mut self, name: &NamespaceName, spec: NamespaceSpec, never_existed: bool) {
        // A namespace whose IDs begin with the date never skips IDs. It is already paused if log entries of the current
        // day, month or year may be lost.
        let skips = !name.is_links() && self.shape(name).and_then(Shape::periodic).is_none();
        if never_existed {
            self.set_paused(name, false);
        } else if skips && self.cannot_skip(spec, self.is_compact(name)) {
            self.set_paused(name, true);
        }
    }

    /// Whether a new namespace with these settings can't skip the IDs that restores may have lost: it is too small, or
    /// compact (not allowed to skip).
    fn cannot_skip(&self, spec: NamespaceSpec, is_compact: bool) -> bool {
        if is_compact { self.restores.skipped > 0 } else { !Namespace::new(spec).catch_up(self.restores) }
    }
}
