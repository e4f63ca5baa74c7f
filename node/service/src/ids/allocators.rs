//! Gives admins access to the allocators: to their status, their audit, and changes of their members.

use std::sync::Arc;

use stint_model::access::permit::{Administer, Permit};
use stint_model::ports::coordination::Allocator;

/// Guards the allocator client, so that using it takes an admin's permit.
#[derive(Debug)]
pub struct OperateAllocators(Arc<dyn Allocator>);

impl OperateAllocators {
    pub const fn new(allocator: Arc<dyn Allocator>) -> Self {
        Self(allocator)
    }

    pub fn as_admin(&self, _: &Permit<Administer>) -> &dyn Allocator {
        &*self.0
    }
}
