//! Lists the latest blocks of a namespace: which node got which IDs.

use stint_idgen::allocator::{GrantFate, GrantRecord, Shape};
use stint_model::access::Scope;
use stint_model::access::identity::Identity;
use stint_model::ids::ports::id_source::IdRun;
use stint_model::ports::coordination::NamespaceReport;

use super::{DecodeError, DecodeIds};

/// A grant, with its IDs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    pub grant: GrantRecord,
    /// The IDs, or the counters if the namespace [hides them](hides_counters).
    pub run: IdRun,
}

impl Block {
    /// How many IDs the node has issued from the block. `None` unless the node has reported that.
    pub fn used(&self) -> Option<u64> {
        let GrantFate::Returned { used_to } = self.grant.fate else { return None };
        Some(used_to - self.grant.range.start())
    }
}

/// Whether clients get encrypted counters from the namespace: the codes of links, or scrambled IDs.
pub fn hides_counters(namespace: &NamespaceReport) -> bool {
    namespace.status.name.is_links() || matches!(namespace.shape, Some(Shape::Scrambled { .. }))
}

impl DecodeIds {
    /// At most `count` blocks, the latest first.
    pub async fn latest_blocks(
        &self,
        sender: &Identity,
        namespace: &NamespaceReport,
        count: usize,
        only_live: bool,
    ) -> Result<Vec<Block>, DecodeError> {
        let (name, spec) = (&namespace.status.name, &namespace.status.spec);
        sender.check(name)?;
        if hides_counters(namespace) && !sender.caller.scopes.allow(Scope::Admin) {
            return Err(DecodeError::HiddenBlocks(name.clone()));
        }
        // A grant lies outside the settings only if `max` was raised after they were read.
        let block = |grant: GrantRecord| Some(Block { run: IdRun::of_counters(spec, grant.range)?, grant });
        let grants = self.allocator.latest_grants(name, count, only_live).await?;
        Ok(grants.into_iter().filter_map(block).collect())
    }
}
