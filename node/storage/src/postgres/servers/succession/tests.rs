//! Which servers continue the history, without real servers.

use super::*;

/// A database that nodes have used on this timeline.
fn original(timeline: u32) -> Recorded {
    Recorded { was_moved: Some(false), has_lanes: true, offset: era(timeline) * ERA, timeline, began: Some(1) }
}

fn copy(timeline: u32) -> Recorded {
    Recorded { was_moved: Some(true), ..original(timeline) }
}

fn claim(own_timeline: u32, recorded: &Recorded, newest: u32) -> Claim<'_> {
    Claim { own_timeline, position: 100, recorded, newest, used: None, adopts: Adopts::Nothing }
}

fn with_repair(claim: Claim<'_>) -> Result<Succession, Outdated> {
    Claim { adopts: Adopts::Anything, ..claim }.judge()
}

#[test]
fn a_promoted_replica_continues_and_an_old_primary_never_does() {
    let before = original(2);
    for newest in [0, 1, 2] {
        assert_eq!(claim(2, &before, newest).judge(), Ok(Succession::Continues));
        assert_eq!(claim(3, &before, newest).judge(), Ok(Succession::Continues));
    }
    assert_eq!(with_repair(claim(2, &before, 2)), Ok(Succession::Continues));
    assert_eq!(with_repair(claim(2, &before, 3)), Err(Outdated::Old { timeline: 2, newest: 3 }));
}

#[test]
fn only_an_operator_lets_nodes_use_a_copy() {
    for data in [&copy(2), &Recorded::default()] {
        for timeline in [1, 3, 9] {
            assert_eq!(claim(timeline, data, 3).judge(), Err(Outdated::NotAdopted));
            assert_eq!(with_repair(claim(timeline, data, 3)), Ok(Succession::Adopted(ERA)));
        }
    }
    assert_eq!(with_repair(claim(1, &original(3), 3)), Ok(Succession::Adopted(ERA)), "its timeline has fallen");
    let adopted_elsewhere = original(ERA + 1);
    assert_eq!(claim(1, &adopted_elsewhere, 3).judge(), Err(Outdated::NotAdopted));
    assert_eq!(with_repair(claim(1, &adopted_elsewhere, 3)), Ok(Succession::Continues), "a second attempt");
    assert_eq!(with_repair(claim(1, &copy(ERA + 1), 3)), Ok(Succession::Adopted(2 * ERA)));
}

#[test]
fn after_the_first_adoption_no_copy_is_used_without_another() {
    assert_eq!(claim(1, &copy(ERA + 1), ERA + 1).judge(), Err(Outdated::NotAdopted));
}

#[test]
fn a_copy_is_adopted_after_redis_was_emptied_and_an_empty_database_only_in_a_repair() {
    let adopting = |claim: Claim<'_>| Claim { adopts: Adopts::Copy, ..claim }.judge();
    assert_eq!(adopting(claim(1, &copy(2), 0)), Ok(Succession::Adopted(ERA)));
    assert_eq!(adopting(claim(1, &Recorded::default(), 1)), Err(Outdated::Empty));
    assert_eq!(adopting(claim(1, &Recorded::default(), 0)), Ok(Succession::Continues), "the first start");
}

#[test]
fn a_replaced_server_is_refused_however_often_it_is_promoted() {
    for timeline in [3, 4, 500] {
        assert_eq!(with_repair(claim(timeline, &original(3), ERA + 1)), Err(Outdated::Replaced));
    }
}

#[test]
fn data_of_an_older_version_can_be_promoted_and_adopted() {
    let oldest = Recorded { has_lanes: true, ..Recorded::default() };
    assert_eq!(claim(3, &oldest, 2).judge(), Ok(Succession::Continues));
    assert_eq!(with_repair(claim(1, &oldest, 2)), Ok(Succession::Adopted(ERA)));
    let without_timeline = Recorded { was_moved: Some(false), ..oldest };
    assert_eq!(claim(2, &without_timeline, 2).judge(), Ok(Succession::Continues));
}

#[test]
fn a_second_history_with_the_same_number_is_recognized() {
    assert_eq!(claim(2, &original(1), 2).judge(), Ok(Succession::Diverged));
    let data = original(2);
    let after = |began, position| {
        Claim { used: Some(Used { timeline: 2, began: Some(began), position }), ..claim(2, &data, 2) }.judge()
    };
    assert_eq!(after(1, 100), Ok(Succession::Continues));
    assert_eq!(after(5, 100), Ok(Succession::Diverged), "another node has recorded the number a second time");
    assert_eq!(after(1, 101), Ok(Succession::Diverged), "its volume was rolled back");
}
