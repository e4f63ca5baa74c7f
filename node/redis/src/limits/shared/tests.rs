//! Both limiters follow the same rules: the local one, with a clock that tests set, and the shared one, on real Redis
//! servers.

use std::sync::Arc;
use std::time::Duration;

use stint_model::access::ports::rate_limiter::{RateLimiter, Taken};
use stint_model::access::rate::{Client, Policy, Rate};
use stint_model::ports::clock::{ManualClock, SystemClock};
use stint_testbed::redis::Redis;
use tokio::time::Instant;

use crate::limits::{LocalLimiter, SharedLimiter};
use crate::server::{RedisServer, Timeouts};

const HOUR: Duration = Duration::from_hours(1);
/// A timeout that is long enough for any step of these tests on a busy machine.
const DEADLINE: Duration = Duration::from_secs(30);
const SOMEBODY: Client = Client::V4(1);
const ANOTHER: Client = Client::V4(2);

fn rate(count: u32, period: Duration) -> Rate {
    Rate { count: count.try_into().unwrap(), period }
}

fn local(rate: Rate) -> Arc<LocalLimiter> {
    Arc::new(LocalLimiter::new(rate, Arc::new(SystemClock)))
}

/// A shared limiter with long timeouts, so that Redis doesn't seem unreachable on a busy machine.
fn shared(redis: &Redis, policy: Policy, rate: Rate) -> SharedLimiter {
    let long = Duration::from_secs(3);
    let timeouts = Timeouts { connect: long, response: long, redirect: long };
    let server = RedisServer::open_with(&redis.url().parse().unwrap(), timeouts).unwrap();
    server.set_deployment(stint_model::health::deployment::DeploymentId(1));
    SharedLimiter::new(server, "test:", policy, rate, local(rate))
}

/// A local and a shared limiter, which each allow five actions an hour.
fn five_an_hour(redis: &Redis) -> [Arc<dyn RateLimiter>; 2] {
    let rate = rate(5, HOUR);
    [local(rate), Arc::new(shared(redis, Policy::Create, rate))]
}

/// Takes `count` actions one by one. All must be granted, and none may be left.
async fn take(limiter: &dyn RateLimiter, client: Client, count: u32) {
    for left in (0..count).rev() {
        let taken = limiter.take(client, 1).await;
        assert_eq!((taken.granted, taken.left), (1, left));
    }
}

/// How long the client must wait for the next action. None may be left now.
async fn wait(limiter: &dyn RateLimiter, client: Client) -> Duration {
    let taken = limiter.take(client, 1).await;
    assert_eq!((taken.granted, taken.left), (0, 0));
    taken.next
}

/// Whether `time` is this many minutes, or up to one less.
fn is_minutes(time: Duration, minutes: u64) -> bool {
    let all = Duration::from_mins(minutes);
    time <= all && time + Duration::from_mins(1) > all
}

#[tokio::test]
async fn a_client_can_use_its_full_allowance_at_once_and_then_gets_one_at_a_time() {
    let redis = Redis::start();
    for limiter in five_an_hour(&redis) {
        take(&*limiter, SOMEBODY, 5).await;
        assert!(is_minutes(wait(&*limiter, SOMEBODY).await, 12));
        take(&*limiter, ANOTHER, 5).await;
    }
}

#[tokio::test]
async fn of_a_large_request_as_many_as_are_available_are_granted() {
    let redis = Redis::start();
    for limiter in five_an_hour(&redis) {
        let taken = limiter.take(SOMEBODY, 3).await;
        assert!(is_minutes(taken.next, 12), "{taken:?}");
        assert_eq!((taken.granted, taken.left), (3, 2));
        let taken = limiter.take(SOMEBODY, 1000).await;
        assert_eq!((taken.granted, taken.left), (2, 0));
        assert!(is_minutes(wait(&*limiter, SOMEBODY).await, 12));
    }
}

#[tokio::test]
async fn a_client_can_owe_at_most_a_full_allowance() {
    let redis = Redis::start();
    for limiter in five_an_hour(&redis) {
        for left in (0..5).rev() {
            let taken = limiter.charge(SOMEBODY).await;
            assert_eq!((taken.granted, taken.left), (1, left));
        }
        for owed in 1..=5 {
            let taken = limiter.charge(SOMEBODY).await;
            assert_eq!((taken.granted, taken.left), (0, 0));
            assert!(is_minutes(taken.next, 12 * (owed + 1)), "with a debt of {owed}: {taken:?}");
        }
        let most = limiter.charge(SOMEBODY).await;
        assert!(is_minutes(most.next, 72), "{most:?}");
        take(&*limiter, ANOTHER, 5).await;
    }
}

#[tokio::test]
async fn an_allowance_recovers_gradually() {
    let clock = Arc::new(ManualClock::default());
    let limiter = LocalLimiter::new(rate(5, HOUR), Arc::clone(&clock) as _);
    take(&limiter, SOMEBODY, 5).await;
    clock.advance(Duration::from_mins(11));
    assert_eq!(wait(&limiter, SOMEBODY).await, Duration::from_mins(1));
    clock.advance(Duration::from_mins(1));
    take(&limiter, SOMEBODY, 1).await;
    clock.advance(2 * HOUR);
    take(&limiter, SOMEBODY, 5).await;
}

#[tokio::test]
async fn in_redis_an_allowance_recovers_by_its_clock_and_expires_once_it_is_full() {
    let redis = Redis::start();
    let limiter = shared(&redis, Policy::Create, rate(50, Duration::from_secs(1)));
    let since = Instant::now();
    let mut taken = 0;
    while taken < 100 {
        taken += limiter.take(SOMEBODY, 10).await.granted;
        assert!(since.elapsed() < DEADLINE, "{taken} were taken");
    }
    assert!(since.elapsed() >= Duration::from_millis(990), "a hundred were taken in {:?}", since.elapsed());
    shared(&redis, Policy::Guess, rate(5, HOUR)).take(SOMEBODY, 1).await;
    let ttl: u64 = redis.ask(&["PTTL", "test:rate:guess:400000001"]).parse().unwrap();
    assert!(is_minutes(Duration::from_millis(ttl), 12), "{ttl} ms");
}

#[tokio::test]
async fn nodes_share_an_allowance_and_policies_do_not() {
    let redis = Redis::start();
    let nodes = [(); 2].map(|()| shared(&redis, Policy::Create, rate(5, HOUR)));
    take(&nodes[0], SOMEBODY, 5).await;
    wait(&nodes[1], SOMEBODY).await;
    take(&shared(&redis, Policy::Guess, rate(5, HOUR)), SOMEBODY, 5).await;
}

#[tokio::test]
async fn while_redis_is_down_or_hangs_each_node_counts_by_itself() {
    let redis = Redis::start();
    let limiter = shared(&redis, Policy::Create, rate(3, HOUR));
    take(&limiter, SOMEBODY, 3).await;
    redis.kill();
    take(&limiter, SOMEBODY, 3).await;
    wait(&limiter, SOMEBODY).await;
    redis.launch();
    let since = Instant::now();
    // Redis has lost its data, so it grants a new allowance.
    while limiter.take(SOMEBODY, 1).await.granted == 0 {
        assert!(since.elapsed() < DEADLINE, "the limiter doesn't use Redis again");
    }
    redis.pause();
    wait(&limiter, SOMEBODY).await;
    redis.resume();
}

#[tokio::test]
async fn while_redis_has_no_memory_left_each_node_counts_by_itself() {
    let redis = Redis::start();
    let limiter = shared(&redis, Policy::Create, rate(3, HOUR));
    assert_eq!(limiter.take(SOMEBODY, 1).await.granted, 1);
    assert_eq!(redis.ask(&["CONFIG", "SET", "maxmemory", "1"]), "OK");
    take(&limiter, SOMEBODY, 3).await;
    wait(&limiter, SOMEBODY).await;
}

#[tokio::test]
async fn after_redis_clock_was_set_back_no_client_waits_longer_than_two_periods() {
    let redis = Redis::start();
    let limiter = shared(&redis, Policy::Create, rate(50, Duration::from_secs(1)));
    for kept in ["99999999999999999", "-1", "nonsense"] {
        redis.ask(&["SET", "test:rate:create:400000001", kept]);
        let since = Instant::now();
        loop {
            // While Redis is slow, the node counts by itself, and the allowance may be used up.
            let granted = limiter.take(SOMEBODY, 1).await.granted;
            let back = redis.ask(&["GET", "test:rate:create:400000001"]).parse::<u64>();
            let now: u64 = redis.ask(&["TIME"]).lines().next().unwrap().parse().unwrap();
            if granted > 0 && back.is_ok_and(|back| back < (now + 3) * 1_000_000) {
                break;
            }
            assert!(since.elapsed() < DEADLINE, "{kept}: the allowance doesn't recover");
        }
    }
}

#[tokio::test]
async fn the_number_of_remembered_clients_is_limited_and_frequent_ones_stay() {
    let limiter = LocalLimiter::new(rate(5, HOUR), Arc::new(ManualClock::default()));
    for client in 0..500_000 {
        limiter.take(Client::V4(client), 1).await;
        if client % 1000 == 0 {
            limiter.charge(Client::V6(1)).await;
        }
    }
    // Each shard of the cache rounds its share up.
    assert!(limiter.remembered() < 210_000, "{}", limiter.remembered());
    let Taken { granted, .. } = limiter.take(Client::V6(1), 1).await;
    assert_eq!(granted, 0);
}
