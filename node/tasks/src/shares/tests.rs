//! Tests of the limits per client, and of fairness between waiting clients.

use futures_util::future::join_all;

use super::*;

const SIZES: Sizes = Sizes { total: 10, owner: 4, strangers: 3, stranger: 2 };

const fn owner(number: i64) -> Party {
    Party::Owner(OwnerId(number))
}

const fn stranger(address: u32) -> Party {
    Party::Stranger(Some(Client::V4(address)))
}

#[test]
fn an_owner_and_any_number_of_strangers_leave_room_for_another_owner() {
    let shares = Shares::new("things", SIZES);
    let greedy = shares.try_take(owner(2), usize::MAX).unwrap();
    let strangers: Vec<_> = (0..1000).filter_map(|address| shares.try_take(stranger(address), 1).ok()).collect();
    assert_eq!(strangers.len(), 3);
    assert_eq!(shares.try_take(owner(2), 1).unwrap_err(), Busy::Own("things"));
    assert_eq!(shares.try_take(stranger(1001), 1).unwrap_err(), Busy::Others("things"));
    assert!(shares.try_take(owner(3), 3).is_ok());
    assert!(shares.parties.lock().len() < 20, "parties that have nothing are forgotten");
    drop(greedy);
    assert!(shares.try_take(owner(2), 4).is_ok());
}

#[tokio::test]
async fn a_party_with_many_waiting_requests_takes_turns_with_the_others() {
    let shares = Shares::new("things", Sizes { total: 1, owner: 1, strangers: 1, stranger: 1 });
    let served = Mutex::new(Vec::new());
    let parties = (0..50).map(stranger).chain([owner(2); 50]).chain([owner(3)]);
    join_all(parties.map(async |party| {
        let _turn = shares.take(party, 1).await;
        served.lock().push(party);
        tokio::task::yield_now().await;
    }))
    .await;
    let place = served.lock().iter().position(|party| *party == owner(3)).unwrap();
    assert!(place < 10, "it was served as number {place}");
}

#[tokio::test(start_paused = true)]
async fn a_turn_that_does_not_come_says_whose_share_is_used_up() {
    let shares = Shares::new("things", Sizes { total: 1, owner: 1, strangers: 1, stranger: 1 });
    let _taken = shares.take(owner(2), 1).await;
    assert_eq!(shares.acquire(owner(2), Duration::from_secs(1)).await.unwrap_err(), Busy::Own("things"));
    assert_eq!(shares.acquire(owner(3), Duration::from_secs(1)).await.unwrap_err(), Busy::Others("things"));
}
