//! The readiness of a node: whether it should get requests, and which components are unavailable. What works for users
//! is the subject of [`crate::diagnosis`].
//!
//! All answers come from memory. Anybody can request the health at any rate, so a check must not wait for another
//! server or cause load on it.

#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::sync::Arc;

pub use stint_model::ids::ports::id_source::IdReadiness;
use stint_model::ports::coordination::Availability;

/// A component of the node that knows whether it works.
pub trait Component: Send + Sync + Debug + 'static {
    /// The component's name in reports and in the metric.
    fn name(&self) -> &'static str;

    /// The component's current condition. This must not wait for another server.
    fn condition(&self) -> Condition;

    /// An error here keeps a new node from becoming ready, even if the component is [`Optional`].
    fn admission(&self) -> Result<(), String> {
        Ok(())
    }
}

/// The condition of a part of the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// The component works.
    Healthy,
    /// The node works, but a part of the component doesn't. Contains one line for each problem.
    Degraded(Vec<String>),
    /// The node can't work, and why.
    Failed(String),
}

/// One component's part of a report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    pub name: &'static str,
    pub condition: Condition,
}

/// The health of one node.
#[derive(Clone, Debug)]
pub struct Health {
    components: Arc<[Arc<dyn Component>]>,
}

/// The allocators, which the node needs unless it has reserved IDs.
#[derive(Debug)]
pub struct Allocators {
    availability: Arc<dyn Availability>,
    reserved: Option<Arc<dyn IdReadiness>>,
}

/// A component that the node can work without.
#[derive(Debug)]
pub struct Optional<C>(pub C);

impl Health {
    /// Creates the health of a node with these components.
    pub fn new(components: Vec<Arc<dyn Component>>) -> Self {
        Self { components: components.into() }
    }

    /// Adds a component to check.
    #[must_use]
    pub fn with(self, component: impl Component) -> Self {
        Self::new(self.components.iter().cloned().chain([Arc::new(component) as _]).collect())
    }

    /// The current condition of every component.
    pub fn report(&self) -> Vec<Check> {
        let check = |component: &Arc<dyn Component>| Check { name: component.name(), condition: component.condition() };
        self.components.iter().map(check).collect()
    }
}

impl Check {
    /// Treats degraded allocators or a missing worker ID as a failure, for a node that must issue IDs of every kind.
    #[must_use]
    pub fn for_all_ids(self) -> Self {
        match (self.name, &self.condition) {
            ("allocator" | "snowflake", Condition::Degraded(lines)) => {
                Self { condition: Condition::Failed(lines.join("; ")), ..self }
            }
            _ => self,
        }
    }

    /// Whether the node can't work because of this component.
    pub const fn has_failed(&self) -> bool {
        matches!(self.condition, Condition::Failed(_))
    }
}

impl Allocators {
    /// For a node that can't work without the allocators.
    pub fn new(availability: Arc<dyn Availability>) -> Self {
        Self { availability, reserved: None }
    }

    /// For a node that keeps working while it has `reserved` IDs.
    pub fn with_reserved_ids(availability: Arc<dyn Availability>, reserved: Arc<dyn IdReadiness>) -> Self {
        Self { availability, reserved: Some(reserved) }
    }
}

impl Component for Allocators {
    fn name(&self) -> &'static str {
        "allocator"
    }

    fn admission(&self) -> Result<(), String> {
        self.availability.admission()
    }

    fn condition(&self) -> Condition {
        let Err(problem) = self.availability.availability() else { return Condition::Healthy };
        match self.reserved.as_ref().map(|reserved| reserved.readiness()) {
            None => Condition::Failed(problem),
            Some(Ok(())) => Condition::Degraded(vec![format!("{problem}; continuing with reserved IDs")]),
            Some(Err(reason)) => Condition::Failed(format!("{problem}; {reason}")),
        }
    }
}

impl<C: Component> Component for Optional<C> {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn condition(&self) -> Condition {
        if let Err(reason) = self.0.admission() {
            return Condition::Failed(reason);
        }
        match self.0.condition() {
            Condition::Failed(reason) => Condition::Degraded(vec![reason]),
            condition => condition,
        }
    }
}
