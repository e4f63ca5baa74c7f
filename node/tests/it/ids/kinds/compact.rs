//! Compact namespaces, whose IDs stay small, and patterns that create one for each tenant. After a restore, each tenant
//! is resumed above its own highest ID.

use std::fs;

use serde_json::json;

use super::{Dev, NAMESPACES, PATTERNS, ask, assert_invalid, bookings, create, draw, next, printed, stint, with};
use crate::support::{commands, last_line};

#[tokio::test]
async fn a_start_on_the_next_day_leaves_no_gap_and_nothing_can_be_reserved() {
    let dev = Dev::start_at("2027-01-05 12:00:00").await;
    printed(&dev.program, "namespaces create tickets --compact").await;
    printed(&dev.program, "namespaces create events --ordered").await;
    for name in ["tickets", "events"] {
        assert_eq!(draw(&dev.program.client(), name, 3).await, [1, 2, 3]);
    }
    let dev = dev.restart_at("2027-01-06 12:00:00").await;
    let client = dev.program.client();
    for name in ["tickets", "events"] {
        let ranges = json!({ "namespace": name, "count": 100, "as": "ranges" });
        client.post("/api/v1/ids", &ranges).await.problem(409, "ids-not-reservable");
    }
    assert_eq!(next(&client, "tickets").await, 4);
    assert!(next(&client, "events").await > 86_000_000);

    let shown = client.get("/api/v1/namespaces/tickets").await.json();
    assert_eq!([&shown["compact"], &shown["ordered"]], [true, true]);
    let cluster = client.get("/api/v1/cluster").await.json();
    assert_eq!(
        cluster["namespaces"].as_array().unwrap().iter().find(|it| it["name"] == "tickets").unwrap()["compact"],
        true
    );
    for other in [json!({ "name": "tickets", "ordered": true }), json!({ "name": "events", "compact": true })] {
        assert!(client.post(NAMESPACES, &other).await.problem(409, "namespace-differs").contains("compact"));
    }
    assert_invalid(&client.post(NAMESPACES, &with(bookings(8), "compact", json!(true))).await, "compact");
}

#[tokio::test]
async fn after_a_restore_each_tenant_resumes_above_its_own_id_and_others_only_if_the_file_is_complete() {
    let dev = Dev::start_at("2027-01-05 12:00:00").await;
    let client = dev.program.client();
    create(&client, PATTERNS, &json!({ "pattern": "tickets.*", "compact": true })).await;
    for name in ["tickets.large", "tickets.small"] {
        draw(&client, name, 5).await;
    }
    let dev = dev.restart("cp -a data backup && rm -r data && mv backup data", &[]).await;
    let (client, file) = (dev.program.client(), dev.home.path().join("highest.txt"));
    let resume = format!("patterns set tickets.* --resume --highest-ids {}", file.display());

    fs::write(&file, " tenant | max\n---+---\n large | 9000\n young | 70\n(2 rows)\n").unwrap();
    printed(&dev.program, &resume).await;
    assert_eq!([next(&client, "tickets.large").await, next(&client, "tickets.young").await], [9_001, 71]);
    assert!(last_line(&stint(&dev.program, &format!("{resume} --complete")).await, 1).contains("`tickets.small`"));
    for name in ["tickets.small", "tickets.new"] {
        ask(&client, name, 1).await.problem(409, "namespace-paused");
    }

    let many: Vec<_> = (0..150).map(|number| format!("{number},{number}")).collect();
    fs::write(&file, format!("large,9000\nsmall,5\n{}", many.join("\n"))).unwrap();
    dev.shell(&commands("running/backup.md", "resume a pattern")).await;
    for (tenant, id) in [("large", 9_002), ("small", 6), ("99", 100), ("new", 1), ("newer", 1)] {
        assert_eq!(next(&client, &format!("tickets.{tenant}")).await, id, "{tenant}");
    }
    assert_eq!(client.get(PATTERNS).await.json()["patterns"][0]["compact"], true);
}

#[tokio::test]
async fn a_refused_list_of_highest_ids_and_a_dry_run_change_nothing() {
    let dev = Dev::start_at("2027-01-05 12:00:00").await;
    let pattern = json!({ "pattern": "tickets.*", "compact": true, "max": 9_999, "max_namespaces": 160 });
    create(&dev.program.client(), PATTERNS, &pattern).await;
    for name in ["tickets.m..ller", "tickets.7"] {
        draw(&dev.program.client(), name, 5).await;
    }
    let dev = dev.restart("cp -a data backup && rm -r data && mv backup data", &[]).await;
    let (client, file) = (dev.program.client(), dev.home.path().join("highest.txt"));
    let resume = async |rows: &[u8], flags: &str| {
        fs::write(&file, rows).unwrap();
        stint(&dev.program, &format!("patterns set tickets.* --resume --highest-ids {} {flags}", file.display())).await
    };
    let tenants = async || client.get("/api/v1/namespaces?after=tickets").await.json();
    let before = tenants().await;
    assert!(client.get("/api/v1/diagnosis").await.text().contains("--highest-ids FILE"));

    let many = |count: u32| (0..count).map(|number| format!("{number},9")).collect::<Vec<_>>().join("\n");
    for (rows, flags, reason) in [
        (many(150).into_bytes(), "--complete", "`tickets.m..ller`"),
        (many(150).into_bytes(), "--floor 5", " 6"),
        (many(150).into_bytes(), "--floor 20000", "no ID"),
        (many(170).into_bytes(), "--floor 6", "--max-namespaces 171"),
        (format!("{}\nzoo,10000", many(150)).into_bytes(), "--floor 6", "no ID 10000"),
        (b"7,9\nM\xfcller,9".to_vec(), "--complete", "UTF-8"),
    ] {
        let said = last_line(&resume(&rows, flags).await, 1);
        assert!(said.contains(reason), "{said}");
        assert_eq!(tenants().await, before, "{said}");
    }
    let incomplete = json!({ "resume": true, "complete": true, "highest_ids": { "tickets.7": 9 } });
    assert_invalid(&client.patch("/api/v1/patterns/tickets.*", &incomplete).await, "complete");

    let rows = "7,2\nMüller,5\na@b.com,30".as_bytes();
    let dry_run = resume(rows, "--complete --dry-run").await;
    assert!(String::from_utf8_lossy(&dry_run.stdout).contains("tickets.a.b.com"), "{dry_run:?}");
    assert!(String::from_utf8_lossy(&dry_run.stderr).contains("a higher ID than the file (`tickets.7`)"));
    assert!(last_line(&resume(rows, "--complete").await, 1).contains("IDs would repeat if the file is old"));
    assert_eq!(tenants().await, before);
    let rows = "7,5\nMüller,5\na@b.com,30".as_bytes();
    for round in 0..2 {
        assert!(resume(rows, "--complete").await.status.success());
        for (tenant, id) in [("7", 6), ("m..ller", 6), ("a.b.com", 31)] {
            assert_eq!(next(&client, &format!("tickets.{tenant}")).await, id + round);
        }
    }
}
