//! A client that has kept running reveals a rollback of all machines, and gets no ID twice.

use std::time::Duration;

use crate::id_clients::{LANGUAGES, TestClient};
use crate::support::in_parallel;
use crate::support::resp::RespClient;
use crate::support::rollback::Machines;
use crate::support::trio::KEY;

const PAUSED: &str = "refused 409 namespace-paused";

async fn next(client: &mut TestClient, namespace: &str) -> u64 {
    let answer = client.ask(&format!("each {namespace}")).await;
    answer.parse().unwrap_or_else(|_| panic!("{namespace}: {answer}"))
}

async fn reveals_a_rollback(language: &str, count: usize, with_clocks: bool) {
    let case = format!("{language}, {count} machines, with clocks: {with_clocks}");
    let mut machines = Machines::start(count).await;
    machines.take_snapshots().await;
    // More IDs than a restart skips.
    let mut redis = RespClient::signed_in(&machines.trio.resp[0], KEY).await.unwrap();
    for namespace in ["plain", "ordered"] {
        assert!(redis.number(&format!("INCRBY {namespace} 1000000")).await.is_some(), "{case}");
    }
    let mut clients = [TestClient::start(language).await, TestClient::start(language).await];
    let mut scrambled = Vec::new();
    for client in &mut clients {
        assert_eq!(client.ask(&format!("open http://{} {KEY} ordered 0 5 20", machines.trio.http[0])).await, "ok");
        scrambled.push(next(client, "scrambled").await);
        next(client, "compact").await;
        next(client, "periodic").await;
    }
    machines.roll_back(with_clocks).await;

    // The client with the later token asks first. If the clocks went back too, it could otherwise prove a longer loss
    // than the first recovery has covered, and rightly cause a second one.
    for client in clients.iter_mut().rev() {
        // The first request is for a namespace that has no token of its own.
        assert!(next(client, "plain").await > 1_000_000, "{case}");
        assert!(next(client, "ordered").await > 1_000_000, "{case}");
        assert_eq!([client.ask("each compact").await, client.ask("each periodic").await], [PAUSED; 2], "{case}");
        for _ in 0..20 {
            let id = next(client, "scrambled").await;
            assert!(!scrambled.contains(&id), "{case}");
            scrambled.push(id);
        }
    }
    // Within two seconds, all nodes drop their blocks.
    stint_testbed::let_pass(Duration::from_secs(2)).await;
    let mut redis = RespClient::signed_in(&machines.trio.resp[count - 1], KEY).await.unwrap();
    assert!(redis.number("INCR plain").await > Some(1_000_000), "{case}");
    machines.only_alarm(&case).await;
}

#[tokio::test]
async fn every_client_reveals_a_rollback_of_three_members_and_of_one_process() {
    let machines = [(3, false), (3, true), (1, false), (1, true)];
    let cases = LANGUAGES.into_iter().flat_map(|language| machines.map(|(count, clocks)| (language, count, clocks)));
    in_parallel(2, cases, |(language, count, with_clocks)| reveals_a_rollback(language, count, with_clocks)).await;
}

#[tokio::test]
async fn a_new_client_reveals_a_rollback_with_the_token_of_a_closed_one() {
    for language in LANGUAGES {
        let mut machines = Machines::start(1).await;
        let server = machines.trio.http[0].clone();
        let open = |namespace| format!("open http://{server} {KEY} {namespace} 0 5 20");
        machines.take_snapshots().await;
        let mut redis = RespClient::signed_in(&machines.trio.resp[0], KEY).await.unwrap();
        let lost = redis.number("INCRBY ordered 1000000").await.unwrap();
        let mut program = TestClient::start(language).await;
        assert_eq!(program.ask(&open("plain")).await, "ok");
        next(&mut program, "plain").await;
        assert_eq!(program.ask("close").await, "ok");
        machines.roll_back(false).await;

        assert_eq!(program.ask(&open("ordered")).await, "ok");
        assert!(next(&mut program, "ordered").await > lost, "{language}");
        machines.only_alarm(language).await;
    }
}
