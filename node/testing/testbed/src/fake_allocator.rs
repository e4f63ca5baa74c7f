//! What the unit tests' fakes of the trait `Allocator` have in common.

use std::pin::Pin;

pub use tokio_util::sync::DropGuard;

/// What a method of an `#[async_trait]` returns.
pub type Answer<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The methods of an `Allocator` that has one member, one client, and never loses data. Use it inside the `impl`.
#[macro_export]
macro_rules! allocator_without_losses {
    () => {
        fn known_timeline(&self) -> u64 {
            0
        }

        fn recoveries(&self) -> u64 {
            0
        }

        fn revocations(&self) -> u64 {
            0
        }

        fn witnesses(self: Arc<Self>) -> Arc<dyn stint_model::ports::coordination::Witnesses> {
            Arc::new(stint_model::ports::coordination::NoWitnesses)
        }

        fn hold_commands(&self) -> Option<$crate::fake_allocator::DropGuard> {
            None
        }

        fn revoked_floors<'own: 'call, 'call>(
            &'own self,
        ) -> $crate::fake_allocator::Answer<'call, Result<stint_idgen::allocator::RevokedFloors, CoordinationError>> {
            Box::pin(async { Ok(stint_idgen::allocator::RevokedFloors::default()) })
        }

        fn replace<'own: 'call, 'call>(
            &'own self,
            _: stint_idgen::allocator::Setting,
            new: stint_idgen::allocator::Setting,
        ) -> $crate::fake_allocator::Answer<'call, Result<Reply, CoordinationError>> {
            self.submit(new.into())
        }

        fn current_namespace<'own: 'call, 'name: 'call, 'call>(
            &'own self,
            name: &'name NamespaceName,
        ) -> $crate::fake_allocator::Answer<
            'call,
            Result<Option<stint_model::ports::coordination::NamespaceReport>, CoordinationError>,
        > {
            self.namespace(name)
        }
    };
}
