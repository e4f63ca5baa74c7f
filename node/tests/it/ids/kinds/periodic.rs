//! Numbers that start again each day, month or year.

use serde_json::json;

use super::{Dev, NAMESPACES, TwoNodes, ask, assert_invalid, create, draw, next, parcels, printed, with};
use crate::support::{TestNode, in_parallel};

const PARCELS: &str = "/api/v1/namespaces/parcels";

#[tokio::test]
async fn two_nodes_count_together_on_every_route() {
    let two = TwoNodes::start().await;
    let clients = &two.clients();
    let created = create(&clients[0], NAMESPACES, &parcels("year", 6)).await;
    let shown = ["kind", "period", "digits", "time_zone", "ordered"].map(|field| created[field].clone());
    assert_eq!(json!(shown), json!(["periodic", "year", 6, "UTC", true]));
    let first = next(&clients[1], "parcels").await;
    assert!(first % 1_000_000 == 1 && (2026..2200).contains(&(first / 1_000_000)), "{first}");

    let mut ids = in_parallel(8, 0..100, |n: usize| draw(&clients[n % 2], "parcels", 3)).await.concat();
    ids.sort_unstable();
    assert_eq!(ids, (first + 1..=first + 300).collect::<Vec<_>>());
    let mut redis = two.redis().await;
    assert_eq!(redis.number("INCR parcels").await, Some(first + 301));
    assert_eq!(redis.number("INCRBY parcels 9").await, Some(first + 310));
    let shown = clients[1].get(PARCELS).await.json();
    assert_eq!((&shown["floor"], &shown["left"]), (&json!(first + 311), &json!(999_999 - 311)));
    let ranges = json!({ "namespace": "parcels", "count": 2, "as": "ranges" });
    clients[0].post("/api/v1/ids", &ranges).await.problem(409, "ids-not-reservable");
    assert_eq!(next(&clients[0], "parcels").await, first + 311, "a refusal uses no ID");
}

#[tokio::test]
async fn settings_that_make_no_sense_are_refused_with_their_field() {
    let node = TestNode::start().await;
    let client = node.client();
    for (field, value) in [
        ("digits", json!(0)),
        ("digits", json!(11)),
        ("digits", json!(null)),
        ("period", json!(null)),
        ("time_zone", json!("Europe/Atlantis")),
        ("start", json!(5)),
        ("stride", json!(2)),
        ("offset", json!(1)),
        ("remainder", json!(1)),
        ("max", json!(999)),
        ("int53", json!(true)),
        ("max_block", json!(10)),
    ] {
        assert_invalid(&client.post(NAMESPACES, &with(parcels("day", 4), field, value)).await, field);
    }
    for too_long in [parcels("month", 13), parcels("year", 15)] {
        assert_invalid(&client.post(NAMESPACES, &too_long).await, "digits");
    }
    assert_invalid(&client.post(NAMESPACES, &json!({ "name": "parcels", "digits": 4 })).await, "digits");

    create(&client, NAMESPACES, &parcels("day", 4)).await;
    assert_eq!(client.post(NAMESPACES, &parcels("day", 4)).await.status, 200);
    let elsewhere = with(parcels("day", 4), "time_zone", json!("Asia/Tokyo"));
    for other in [parcels("day", 5), parcels("month", 4), elsewhere, json!({ "name": "parcels", "ordered": true })] {
        let answer = client.post(NAMESPACES, &other).await;
        assert_eq!(answer.json()["field"], json!(null));
        let detail = answer.problem(409, "namespace-differs");
        assert!(detail.contains("with kind periodic, digits 4, period day, time_zone UTC, no quota;"), "{detail}");
    }
    create(&client, NAMESPACES, &json!({ "name": "plain" })).await;
    let answer = client.post(NAMESPACES, &with(parcels("day", 4), "name", json!("plain"))).await;
    assert!(answer.problem(409, "namespace-differs").contains("with kind counter;"));
    for (field, value) in [("max", 999_912_319_999_u64), ("floor", 43), ("floor", 299_901_010_001)] {
        assert_invalid(&client.patch(PARCELS, &json!({ field: value })).await, field);
    }
}

#[tokio::test]
async fn a_full_day_ends_at_local_midnight_also_when_the_clocks_change() {
    // In Berlin, 28 March 2027 has 23 hours, and 31 October has 25.
    let mut dev = Dev::start_at("2027-03-27 22:30:00").await;
    let client = dev.program.client();
    create(&client, NAMESPACES, &with(parcels("day", 2), "time_zone", json!("Europe/Berlin"))).await;
    assert_eq!(draw(&client, "parcels", 98).await[97], 2_027_032_798);
    ask(&client, "parcels", 2).await.problem(409, "period-full");
    assert_eq!(next(&client, "parcels").await, 2_027_032_799);
    ask(&client, "parcels", 1).await.problem(409, "period-full");
    for (after_midnight, first, before_next_midnight) in [
        ("2027-03-27 23:00:30", 2_027_032_801, "2027-03-28 21:30:00"),
        ("2027-03-28 22:00:30", 2_027_032_901, "2027-03-29 21:30:00"),
        ("2027-10-30 22:00:30", 2_027_103_101, "2027-10-31 22:30:00"),
        ("2027-10-31 23:00:30", 2_027_110_101, "2027-11-01 22:30:00"),
    ] {
        dev = dev.restart_at(after_midnight).await;
        assert_eq!(next(&dev.program.client(), "parcels").await, first);
        dev = dev.restart_at(before_next_midnight).await;
        assert_eq!(draw(&dev.program.client(), "parcels", 98).await[97], first + 98);
    }
}

#[tokio::test]
async fn a_clock_that_jumps_repeats_no_number_and_gives_none_a_past_date() {
    let dev = Dev::start_at("2027-01-31 12:00:00").await;
    let client = dev.program.client();
    create(&client, NAMESPACES, &parcels("month", 4)).await;
    assert_eq!(next(&client, "parcels").await, 2_027_010_001);
    dev.set_clock("2027-02-01 12:00:00");
    ask(&client, "parcels", 1).await.problem(503, "unavailable");
    let dev = dev.restart(":", &[]).await;
    assert_eq!(next(&dev.program.client(), "parcels").await, 2_027_020_001);

    let dev = dev.restart_at("2027-01-31 12:05:00").await;
    let client = dev.program.client();
    assert!(ask(&client, "parcels", 1).await.problem(503, "unavailable").contains("2027-02-01"));
    printed(&dev.program, "cluster reset-time").await;
    ask(&client, "parcels", 1).await.problem(409, "period-is-past");
    let dev = dev.restart_at("2027-02-01 12:10:00").await;
    assert_eq!(next(&dev.program.client(), "parcels").await, 2_027_020_002);
}

#[tokio::test]
async fn a_clock_that_is_corrected_before_any_request_gives_no_number_a_future_date() {
    let dev = Dev::start_at("2027-01-06 04:00:00").await;
    let client = dev.program.client();
    create(&client, NAMESPACES, &parcels("day", 4)).await;
    dev.set_clock("2027-01-05 20:00:00");
    assert!(ask(&client, "parcels", 1).await.problem(503, "unavailable").contains("stint cluster reset-time"));
    printed(&dev.program, "cluster reset-time").await;
    assert_eq!(next(&client, "parcels").await, 202_701_050_001);
}
