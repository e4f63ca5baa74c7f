//! Tests that a real group of one allocator stores the Postgres timeline, which rises with each database failover.

use std::sync::Arc;

use crate::group::Group;
use crate::ports::coordination::Allocator;
use crate::ports::timeline::TimelineRegister;
use crate::testing::{TestClock, options};

#[tokio::test]
async fn the_register_answers_the_highest_timeline_and_keeps_it() {
    let dir = tempfile::tempdir().unwrap();
    let group = Group::open_single(dir.path(), 1, options(&TestClock::new())).await.unwrap();
    let group: Arc<dyn Allocator> = Arc::new(group);
    let register: Arc<dyn TimelineRegister> = Arc::new(group);
    let mut answers = Vec::new();
    for timeline in [3, 1, 4] {
        answers.push(register.raise(timeline).await.unwrap());
    }
    assert_eq!(answers, [3, 3, 4]);
    assert_eq!(register.raised_above(3).await, 4);
}
