//! A history that breaks each rule, and one for each exception.

use super::*;

/// The time between two events.
const TICK: Duration = Duration::from_secs(1);

fn call(namespace: &str, proof: Proof, answer: Answer) -> Event {
    let caller = format!("{:?}", proof == Proof::None);
    Event::Call(Call { caller, server: String::new(), namespace: namespace.to_owned(), began: TICK, proof, answer })
}

fn got(namespace: &str, proof: Proof, id: u64) -> Event {
    call(namespace, proof, Answer::Ids(vec![id]))
}

/// The first broken rule, or an empty text. Each call begins after the event before it.
fn verdict(events: &[Event]) -> String {
    let ordered = Form { is_ordered: true, ..Form::default() };
    let strided = Form { stride: 8, remainder: 1, max: 100, ..Form::default() };
    let mut checker = Checker::default();
    checker.forms.extend([(SENTINEL.to_owned(), ordered), ("strided.".to_owned(), strided)]);
    for (number, mut event) in (1..).zip(events.iter().cloned()) {
        let now = TICK * number;
        if let Event::Call(call) = &mut event {
            call.began = now.saturating_sub(TICK / 2);
        }
        if let Err(broken) = checker.check(now, &event) {
            return broken.rule;
        }
    }
    String::new()
}

#[test]
fn an_id_may_repeat_only_while_a_rollback_is_unknown() {
    let again = |between: &[Event], proof| {
        verdict(&[&[got("plain", Proof::None, 7)], between, &[got("plain", proof, 7)]].concat())
    };
    let twice = "plain: 7 was issued twice";
    assert_eq!(again(&[], Proof::None), twice);
    assert_eq!(again(&[Event::RecoveryBegun], Proof::FromReserve), twice);
    assert_eq!(again(&[Event::RolledBack], Proof::None), "");
    assert_eq!(again(&[Event::RolledBack, Event::LossKnown], Proof::None), twice);
    assert_eq!(again(&[Event::RolledBack, Event::LossKnown], Proof::FromReserve), "");
    assert_eq!(again(&[Event::RolledBack, Event::LossKnown, Event::Repaired], Proof::FromReserve), twice);
}

#[test]
fn a_witness_gets_an_old_id_only_from_the_reserve_of_a_node_without_a_leader() {
    let lost =
        [Event::SnapshotsTaken, got("plain", Proof::None, 7), got(SENTINEL, Proof::Checked, 7), Event::RolledBack];
    let then = |last| verdict(&[&lost[..], &[last]].concat());
    assert_eq!(then(got("plain", Proof::Sent, 7)), "");
    assert_eq!(then(got("plain", Proof::Checked, 7)), "plain: a witness has got 7 a second time");
    assert_eq!(then(got(SENTINEL, Proof::Sent, 7)), "sentinel: a witness has got 7 a second time");
    assert_eq!(then(got(SENTINEL, Proof::None, 7)), "");
}

#[test]
fn ids_keep_their_order_stride_and_max() {
    let falling = [got(SENTINEL, Proof::None, 7), got(SENTINEL, Proof::None, 6)];
    assert_eq!(verdict(&falling), "sentinel: 6 was requested after 7 had been issued");
    assert_eq!(verdict(&[got("strided.a", Proof::None, 10)]), "strided.a: 10 isn't 1 above a multiple of 8");
    assert_eq!(verdict(&[got("strided.a", Proof::None, 105)]), "strided.a: 105 is above the max, 100");

    let namespace = "strided.a".to_owned();
    let lowered =
        [Event::MaxRequested { namespace: namespace.clone(), max: 50 }, Event::MaxConfirmed { namespace, max: 50 }];
    let high = got("strided.a", Proof::None, 97);
    assert_eq!(verdict(&[&lowered[..], &[Event::RecoveryBegun, high.clone()]].concat()), "");
    assert_eq!(verdict(&[&lowered[..], &[high]].concat()), "strided.a: 97 is above the max, 50");
}

#[test]
fn only_a_loss_explains_a_recovery_or_an_exit() {
    let paused = || call(SENTINEL, Proof::None, Answer::Refused("namespace-paused".to_owned()));
    assert_eq!(verdict(&[paused()]), "sentinel: the group has recovered without a loss");
    assert_eq!(verdict(&[Event::RecoveryBegun, paused()]), "");

    let exit = |line: &str| Event::Exited { process: "member".to_owned(), last_line: line.to_owned() };
    assert_eq!(verdict(&[exit("different histories")]), "member has exited");
    assert_eq!(verdict(&[Event::RolledBack, exit("different histories")]), "");
    assert_eq!(verdict(&[Event::RolledBack, exit("a background task ended unexpectedly")]), "member has exited");
}
