//! Creates namespaces and patterns that a restore may have lost.
//!
//! **Invariant: a new namespace has skipped all IDs that it may have issued before, or is paused**, unless its creator
//! says that it never existed.

use super::State;
use super::namespaces::Namespace;
use crate::allocator::{Creation, NamespaceName, NamespaceSpec, PatternAction, Refusal, Reply, Shape};

impl State {
    pub(super) fn create(&mut self, creation: &Creation, never_existed: bool) -> Result<Reply, Refusal> {
        let (name, reply) = match *creation {
            Creation::Counter { ref name, spec, ordered } => (name, self.create_namespace(name, spec, ordered, None)?),
            Creation::Shaped { ref name, ref shape, key, quota, max_block } => {
                (name, self.create_shaped(name, (shape, key), (quota, max_block))?)
            }
            Creation::Pattern { ref prefix, spec, ordered, max_namespaces } => {
                (prefix, self.apply_to_pattern(prefix, PatternAction::Create { spec, ordered, max_namespaces })?)
            }
        };
        match reply {
            Reply::Pattern { mut status, created: true } if !never_existed && self.lacks_room(status.spec) => {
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
        // A periodic namespace skips nothing, and is paused already if its period may have begun before the loss.
        let skips = !name.is_links() && self.shape(name).and_then(Shape::periodic).is_none();
        if never_existed {
            self.set_paused(name, false);
        } else if skips && self.lacks_room(spec) {
            self.set_paused(name, true);
        }
    }

    fn lacks_room(&self, spec: NamespaceSpec) -> bool {
        !Namespace::new(spec).catch_up(self.restores)
    }
}
