//! Tests of the health report: what makes a node fail, what only impairs it, and how long the public report is cached.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use stint_model::ports::clock::ManualClock;

use super::*;

/// A component that counts how often it is asked for its condition.
#[derive(Debug, Default)]
struct Part {
    is_down: AtomicBool,
    asked: AtomicU32,
}

impl Part {
    fn check(&self, problem: &str) -> Result<(), String> {
        self.asked.fetch_add(1, Ordering::Relaxed);
        if self.is_down.load(Ordering::Relaxed) { Err(problem.to_owned()) } else { Ok(()) }
    }

    fn go_down(&self) {
        self.is_down.store(true, Ordering::Relaxed);
    }
}

impl Availability for Part {
    fn availability(&self) -> Result<(), String> {
        self.check("no leader")
    }
}

impl IdReadiness for Part {
    fn readiness(&self) -> Result<(), String> {
        self.check("no ids")
    }
}

fn failed(reason: &str) -> Condition {
    Condition::Failed(reason.to_owned())
}

fn impaired(line: &str) -> Condition {
    Condition::Degraded(vec![line.to_owned()])
}

#[test]
fn a_node_works_without_the_allocators_while_it_has_reserved_ids() {
    let (allocators, ids) = (Arc::<Part>::default(), Arc::<Part>::default());
    let alone = Allocators::new(Arc::clone(&allocators) as _);
    let bridged = || Allocators::with_reserved_ids(Arc::clone(&allocators) as _, Arc::clone(&ids) as _);
    let conditions = || [alone.condition(), bridged().condition(), Optional(bridged()).condition()];
    assert_eq!(conditions(), [Condition::Healthy, Condition::Healthy, Condition::Healthy]);
    allocators.go_down();
    let continuing = impaired("no leader; continuing with reserved IDs");
    assert_eq!(conditions(), [failed("no leader"), continuing.clone(), continuing]);
    ids.go_down();
    assert_eq!(conditions(), [failed("no leader"), failed("no leader; no ids"), impaired("no leader; no ids")]);
}

#[test]
fn the_public_report_is_cached_for_a_second() {
    let (part, clock) = (Arc::<Part>::default(), Arc::<ManualClock>::default());
    let component = Allocators::new(Arc::clone(&part) as _);
    let health = Health::new(vec![Arc::new(component)], Arc::clone(&clock) as _);
    let another = health.clone();
    assert!(!health.public_report()[0].has_failed());
    part.go_down();
    clock.advance(Duration::from_millis(999));
    assert!(!another.public_report()[0].has_failed());
    assert_eq!(part.asked.load(Ordering::Relaxed), 1);
    assert!(health.report()[0].has_failed(), "operators get the current report");
    clock.advance(Duration::from_millis(1));
    assert!(health.public_report()[0].has_failed());
}
