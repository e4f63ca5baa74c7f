//! Programs that begin a counter with `SET … NX`, and admins who do so with a floor.

use futures_util::future::join;
use serde_json::json;

use super::{NAMESPACES, PATTERNS, TwoNodes, bookings, create, next, printed, stint, with};
use crate::support::{Redis, RespClient, commands, eventually, free_address, last_line, shell};

/// Sends the commands in one write, and returns their answers.
async fn pipeline(client: &mut RespClient, commands: &str) -> Vec<String> {
    client.send(format!("{commands}\n").as_bytes()).await;
    let mut answers = Vec::new();
    for _ in commands.lines() {
        answers.push(client.answer().await);
    }
    answers
}

#[tokio::test]
async fn a_seeded_counter_of_each_kind_continues_as_in_redis() {
    let (nodes, redis) = (TwoNodes::start().await, Redis::start());
    let mut both = [nodes.redis().await, RespClient::connect(&format!("127.0.0.1:{}", redis.port())).await.unwrap()];
    for (kind, setting) in [("a", "int53"), ("b", "ordered"), ("c", "compact")] {
        let pattern = with(json!({ "pattern": format!("{kind}.*"), "quota": 900_000 }), setting, json!(true));
        create(&nodes.clients()[0], PATTERNS, &pattern).await;
        for script in [
            "SET ?:1 500 NX\nINCR ?:1",
            "SETNX ?:2 500\nEXISTS ?:2\nINCRBY ?:2 10",
            "INCR ?:1\nSET ?:3 70 EX 60 NX\nINCR ?:1\nINCR ?:3\nINCR ?:3",
            "MULTI\nINCR ?:1\nSETNX ?:4 9\nINCR ?:4\nINCRBY ?:4 5\nEXEC",
            "MULTI\nINCR ?:5\nSETNX ?:5 1\nINCR ?:5\nEXEC",
            "SETNX ?:1 502\nINCR ?:1",
            "SETNX ?:6 500\nSETNX ?:6 20\nSETNX ?:6 0\nINCR ?:6",
        ] {
            let script = script.replace('?', kind);
            let stint = pipeline(&mut both[0], &script).await;
            let redis = pipeline(&mut both[1], &script).await;
            // In `EXEC`'s answer, only Redis says that `SETNX` has set the key.
            let expected = redis.last().unwrap().replace(" :1 :10 ", " :0 :10 ");
            assert_eq!(*stint.last().unwrap(), expected, "{script}");
            assert!(stint.iter().all(|answer| !answer.starts_with('-')), "{script}: {stint:?}");
        }
        let namespace = nodes.clients()[0].get(&format!("{NAMESPACES}/{kind}.1")).await.json();
        assert_eq!(namespace["quota"], 900_000, "{namespace}");
        assert_eq!(namespace["ordered"], kind != "a", "{namespace}");
    }
}

#[tokio::test]
async fn the_answer_is_that_for_an_existing_key_and_other_values_change_nothing() {
    let nodes = TwoNodes::start().await;
    let ([admin, _], mut redis) = (nodes.clients(), nodes.redis().await);
    create(&admin, PATTERNS, &json!({ "pattern": "t.*", "start": 100 })).await;
    create(&admin, PATTERNS, &json!({ "pattern": "odd.*", "stride": 2 })).await;
    create(&admin, NAMESPACES, &json!({ "name": "plain" })).await;
    for value in ["0", "99", "-500", "many", "5e3", "99999999999999999999999", "500.5", "500.", "500.0e3", "\"500"] {
        assert_eq!(redis.ask(&format!("SETNX t:low {value}")).await, ":0");
    }
    admin.get(&format!("{NAMESPACES}/t.low")).await.problem(404, "namespace-not-found");
    for (key, value) in [("t:float", "500.0"), ("t:json", "\"500\"")] {
        assert_eq!(redis.ask(&format!("SETNX {key} {value}")).await, ":0");
        assert_eq!(redis.ask(&format!("INCR {key}")).await, ":501", "{value} is a seed");
    }
    assert_eq!(pipeline(&mut redis, "SETNX t:a 100\nINCR t:a").await, [":0", ":101"]);
    assert!(redis.ask("INCRBY odd:a 2").await.contains("aren't consecutive"));
    assert_eq!(pipeline(&mut redis, "SET odd:a 501 NX\nINCR odd:a").await, ["$-1", ":503"]);
    assert_eq!(pipeline(&mut redis, "EXISTS plain\nSETNX plain 500\nINCR plain").await, [":1", ":0", ":501"]);
    // An attempt that ended after the namespace was created leaves it like this. Looking at it reserves no block.
    printed(&nodes.nodes[0], "namespaces set t.begun --floor 100").await;
    assert_eq!(pipeline(&mut redis, "EXISTS t:begun\nSETNX t:begun 0").await, [":1", ":0"]);
    assert_eq!(pipeline(&mut redis, "SETNX t:begun 500\nINCR t:begun").await, [":0", ":501"]);
}

#[tokio::test]
async fn a_used_namespace_fails_a_seed_that_it_would_still_issue_until_an_admin_raises_its_floor() {
    let nodes = TwoNodes::start().await;
    let ([admin, other], mut redis) = (nodes.clients(), nodes.redis().await);
    for (name, ordered) in [("normal", false), ("rising", true)] {
        create(&admin, NAMESPACES, &json!({ "name": name, "ordered": ordered })).await;
        assert_eq!(redis.ask(&format!("INCR {name}")).await, ":1");
        // The highest ID in a table can come from another node's block.
        let highest = next(&other, name).await;
        assert_eq!(redis.ask(&format!("SETNX {name} {highest}")).await, ":0");
        assert_eq!(redis.ask(&format!("INCR {name}")).await, if ordered { ":3" } else { ":2" });

        let script = format!("SETNX {name} 5000000\nINCR {name}");
        let answers = pipeline(&mut redis, &script).await;
        assert!(answers[0].contains("5000000 is too high, because the namespace is in use"), "{answers:?}");
        assert_eq!(answers[1], answers[0]);
        let command = answers[0].split('`').nth(1).unwrap();
        printed(&nodes.nodes[1], command.strip_prefix("stint ").unwrap()).await;
        assert!(redis.number(&format!("INCR {name}")).await > Some(5_000_000));
    }
    // An ordered namespace has no blocks, so the first ID that it hasn't issued fails.
    assert_eq!(redis.ask("SETNX rising 5000001").await, ":0");
    assert!(redis.ask("SETNX rising 5000002").await.contains("is too high"));
}

#[tokio::test]
async fn a_periodic_namespace_checks_its_seeds_and_a_scrambled_one_ignores_them() {
    let nodes = TwoNodes::start().await;
    let ([admin, _], mut redis) = (nodes.clients(), nodes.redis().await);
    printed(&nodes.nodes[0], "namespaces create parcels --kind periodic --period year --digits 4").await;
    create(&admin, NAMESPACES, &bookings(6)).await;
    assert_eq!(redis.ask("SETNX parcels 20260000").await, ":0");
    assert!(redis.ask("SETNX parcels 99990000").await.contains("is too high"));
    assert_eq!(redis.ask("SETNX bookings 99999999999").await, ":0");
    assert!(redis.number("INCR bookings").await.is_some());
}

#[tokio::test]
async fn two_services_that_seed_at_once_get_different_ids_above_the_seed() {
    let (nodes, address) = (TwoNodes::start().await, free_address());
    let other = nodes.cluster.serve(3, &[("STINT_RESP__LISTEN", &address)]).await;
    create(&other.client(), PATTERNS, &json!({ "pattern": "t.*" })).await;
    let (mut first, mut second) = (nodes.redis().await, RespClient::signed_in(&address, &other.key).await.unwrap());
    for tenant in 0..30 {
        let script = format!("EXISTS t:{tenant}\nSETNX t:{tenant} 5000\nINCR t:{tenant}");
        let answers = join(pipeline(&mut first, &script), pipeline(&mut second, &script)).await;
        let ids = [answers.0, answers.1].map(|answers| answers[2][1..].parse::<u64>().unwrap());
        assert!(ids[0] != ids[1] && ids[0].min(ids[1]) == 5001, "{ids:?}");
    }
}

#[tokio::test]
async fn a_high_seed_needs_the_admins_command_and_no_increment_passes_it() {
    let nodes = TwoNodes::start().await;
    let ([admin, _], mut redis) = (nodes.clients(), nodes.redis().await);
    create(&admin, PATTERNS, &json!({ "pattern": "t.*", "compact": true })).await;
    create(&admin, PATTERNS, &json!({ "pattern": "few.*", "quota": 100, "max": 9999 })).await;
    create(&admin, NAMESPACES, &json!({ "name": "plain", "start": 1000 })).await;
    let answers = pipeline(&mut redis, "SETNX t:a 10000001\nINCR t:a\nMULTI\nINCR t:a\nEXEC").await;
    let command = answers[0].split('`').nth(1).unwrap();
    assert_eq!(command, "stint namespaces set t.a --floor 10000002");
    assert_eq!([&answers[1], &answers[4]], [&answers[0], &format!("*1 {}", answers[0])]);
    admin.get(&format!("{NAMESPACES}/t.a")).await.problem(404, "namespace-not-found");
    printed(&nodes.nodes[1], command.strip_prefix("stint ").unwrap()).await;
    assert_eq!(pipeline(&mut redis, "INCR t:a\nSETNX t:a 10000001").await, [":10000002", ":0"]);
    assert_eq!(admin.get(&format!("{NAMESPACES}/t.a")).await.json()["compact"], true);

    for (command, expected) in [
        ("SETNX t:b 10000000", ":0"),
        ("SETNX t:b 10000001", "-ERR invalid-field: 10000001 is too high"),
        ("SETNX t:b 7", "-ERR invalid-field: 10000001 is too high, because seeds may skip only 10000000 IDs"),
        ("INCR t:b", "-ERR invalid-field: 10000001 is too high"),
        ("INCRBY few:c 101", "-ERR quota-reached"),
        ("SETNX few:c 50", ":0"),
        ("INCR few:c", ":51"),
        ("SETNX few:a 100", ":0"),
        ("SETNX plain 10000999", ":0"),
        ("SETNX plain 10001000", "-ERR invalid-field: 10001000 is too high, because seeds may skip only"),
        ("SETNX few:b 101", "-ERR invalid-field: 101 is too high"),
        ("SETNX few:b 9999", "-ERR invalid-field: 9999 is too high, because the namespace has no higher ID"),
    ] {
        let answer = redis.ask(command).await;
        assert!(answer.starts_with(expected), "{command}: {answer}");
    }
}

#[tokio::test]
async fn an_increment_repeats_a_seed_that_an_outage_has_failed_and_no_seed_ends_a_pause() {
    let mut nodes = TwoNodes::start().await;
    let mut redis = nodes.redis().await;
    create(&nodes.clients()[0], PATTERNS, &json!({ "pattern": "t.*", "compact": true })).await;
    assert_eq!(redis.ask("INCR t:used").await, ":1");
    nodes.cluster.take(1).terminate().await;
    assert!(redis.ask("SETNX t:a 500").await.starts_with("-LOADING"));
    assert_eq!(redis.ask("SETNX t:used 1").await, ":0");
    nodes.cluster.start(1, &[]).await;
    eventually("the allocator is back", || async { nodes.redis().await.ask("EXISTS t:b").await == ":1" }).await;
    assert_eq!(redis.ask("INCR t:a").await, ":501");

    nodes.cluster.take(1).terminate().await;
    let data = nodes.cluster.data(1).display().to_string();
    shell(&format!("mv {data} old && cp -a old {data}"), nodes.cluster.dir.path(), &[]).await;
    nodes.cluster.start(1, &[]).await;
    let is_paused = || async { nodes.redis().await.ask("INCR t:used").await.starts_with("-ERR namespace-paused") };
    eventually("the pattern is paused", is_paused).await;
    let answers = pipeline(&mut redis, "SETNX t:b 9000\nINCR t:b").await;
    assert!(answers.iter().all(|answer| answer.starts_with("-ERR namespace-paused")), "{answers:?}");
    printed(&nodes.nodes[0], "patterns set t.* --resume --floor 1000").await;
    assert_eq!(redis.ask("INCR t:b").await, ":9001");
}

#[tokio::test]
async fn a_connection_remembers_a_thousand_failed_seeds() {
    let nodes = TwoNodes::start().await;
    let mut redis = nodes.redis().await;
    create(&nodes.clients()[0], PATTERNS, &json!({ "pattern": "t.*", "max": 5 })).await;
    let seeds = |prefix| (0..1002).map(|key| format!("SETNX {prefix}:{key} 5")).collect::<Vec<_>>().join("\n");
    let answers = pipeline(&mut redis, &seeds("unknown")).await;
    assert!(answers[1001].starts_with("-ERR namespace-not-found"), "{}", answers[1001]);
    let answers = pipeline(&mut redis, &seeds("t")).await;
    assert!(answers[999].contains("is too high"), "{}", answers[999]);
    assert_eq!(answers[1000..], ["-ERR the seeds of 1000 keys have failed; connect again", ""]);
}

#[tokio::test]
async fn the_guides_floors_keep_the_patterns_settings_and_a_refused_floor_creates_nothing() {
    let nodes = TwoNodes::start().await;
    let (node, admin) = (&nodes.nodes[0], nodes.nodes[0].client());
    create(&admin, PATTERNS, &json!({ "pattern": "invoice.*", "compact": true, "max": 999_999 })).await;
    let environment = [("STINT_SERVER", node.base.as_str()), ("STINT_KEY", node.key.as_str())];
    let step = commands("ids/move-to-stint.md", "move a tenant");
    // In a terminal, the command reads the namespace first.
    shell(&format!("script -qec '{step}' /dev/null"), nodes.cluster.dir.path(), &environment).await;
    let namespace = admin.get(&format!("{NAMESPACES}/invoice.7")).await.json();
    assert_eq!([&namespace["compact"], &namespace["limit"]], [&json!(true), &json!(1_000_000)]);
    assert_eq!(nodes.redis().await.ask("INCR invoice:7").await, ":501");
    for (change, reason) in [
        ("invoice.8 --floor 1000000", "would leave no IDs"),
        ("invoice.8 --quota 5", "`invoice.*` creates it at its first use"),
        ("other --floor 5", "there is no namespace"),
    ] {
        let line = last_line(&stint(node, &format!("namespaces set {change}")).await, 1);
        assert!(line.contains(reason), "{line}");
    }
    admin.get(&format!("{NAMESPACES}/invoice.8")).await.problem(404, "namespace-not-found");
}
