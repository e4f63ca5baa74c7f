//! Tests of the rate limits: which clients must wait, and how long. The tests control the clock.

use stint_model::ports::clock::ManualClock;
use stint_redis::limits::LocalLimiter;

use super::*;

const CLIENT: Client = Client::V4(1);
const OTHER_CLIENT: Client = Client::V4(2);

/// Creates limits of sixty an hour for each of `policies`.
fn limits(policies: &[Policy]) -> (RateLimits, Arc<ManualClock>) {
    let clock = Arc::new(ManualClock::default());
    let rate = Rate { count: 60.try_into().unwrap(), period: Duration::from_hours(1) };
    let limit = |policy: &Policy| {
        let limiter = LocalLimiter::new(rate, Arc::clone(&clock) as _);
        Limit { policy: *policy, rate, limiter: Arc::new(limiter) }
    };
    (RateLimits::new(policies.iter().map(limit).collect(), Arc::clone(&clock) as _), clock)
}

async fn guess(limits: &RateLimits, times: usize) {
    for _ in 0..times {
        limits.admit(CLIENT).unwrap();
        limits.note_guess(CLIENT).await.unwrap();
    }
}

#[tokio::test]
async fn without_a_limit_no_client_waits() {
    let (limits, _) = limits(&[Policy::Create]);
    assert!(!limits.depend_on_address());
    for _ in 0..1000 {
        assert_eq!(limits.take_one(Policy::Follow, CLIENT).await, Ok(None));
        limits.admit(CLIENT).unwrap();
        limits.note_guess(CLIENT).await.unwrap();
    }
}

#[tokio::test]
async fn the_remaining_allowance_is_returned_until_it_is_used_up() {
    let (limits, _) = limits(&[Policy::Create]);
    for left in (0..60).rev() {
        let allowance = limits.take_one(Policy::Create, CLIENT).await.unwrap().unwrap();
        assert_eq!((allowance.policy, allowance.taken.left), (Policy::Create, left));
    }
    let excess = limits.take_one(Policy::Create, CLIENT).await.unwrap_err();
    assert_eq!((excess.policy, excess.wait), (Policy::Create, Duration::from_mins(1)));
}

#[tokio::test]
async fn only_the_client_that_guessed_too_often_is_refused_before_the_lookup() {
    let (limits, clock) = limits(&[Policy::Guess]);
    assert!(limits.depend_on_address());
    guess(&limits, 60).await;
    limits.admit(CLIENT).unwrap();
    let excess = limits.note_guess(CLIENT).await.unwrap_err();
    assert_eq!(excess.wait, Duration::from_mins(2), "one minute for the debt, and one for the next guess");
    assert_eq!(limits.admit(CLIENT), Err(excess));
    limits.admit(OTHER_CLIENT).unwrap();
    clock.advance(Duration::from_secs(119));
    assert_eq!(limits.admit(CLIENT).unwrap_err().wait, Duration::from_secs(1));
    clock.advance(Duration::from_secs(1));
    guess(&limits, 1).await;
}

/// A client gets sixty guesses at once and sixty an hour, even if many of its requests are in progress when it is
/// refused.
#[tokio::test]
async fn in_a_day_a_client_gets_no_more_guesses_than_the_limit_allows() {
    let (limits, clock) = limits(&[Policy::Guess]);
    let mut looked_up = 0;
    for _ in 0..24 * 60 {
        // A node accepts many concurrent requests before the first of them turns out to be for an unknown code.
        while limits.admit(CLIENT).is_ok() {
            for _ in 0..7 {
                looked_up += 1;
                let _ = limits.note_guess(CLIENT).await;
            }
        }
        clock.advance(Duration::from_mins(1));
    }
    assert!((60 * 24..=60 * 25 + 7).contains(&looked_up), "{looked_up} guesses in a day");
}

#[tokio::test]
async fn no_client_is_refused_for_much_longer_than_the_period() {
    let (limits, clock) = limits(&[Policy::Guess]);
    guess(&limits, 60).await;
    for _ in 0..1000 {
        let excess = limits.note_guess(CLIENT).await.unwrap_err();
        assert!(excess.wait <= Duration::from_mins(61), "{excess:?}");
    }
    clock.advance(Duration::from_mins(61));
    limits.admit(CLIENT).unwrap();
}
