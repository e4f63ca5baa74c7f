//! A command or a node that runs without the server's retention of statistics.

use sqlx::{Connection as _, SqliteConnection};
use stint_model::links::statistics::period::Day;
use stint_model::ports::clock::{Clock as _, SystemClock};
use stint_model::values::timestamp::UnixMs;

use super::{comes_to, finds, sql};
use crate::support::connecting::serve;
use crate::support::fleet::Fleet;
use crate::support::growing::Site;
use crate::support::{Program, eventually, run};

const LONG: [(&str, &str); 2] = [("STINT_CLICKS__KEEP_DAYS", "3650"), ("STINT_CLICKS__KEEP_QUARTER_HOUR_DAYS", "400")];
/// The age of the oldest day, and that of the oldest quarter hour.
const OLDEST: &str = "SELECT (SELECT max(clicks) FROM click_days) || ' ' || (SELECT max(clicks) FROM click_quarters)";

/// Adds a day and a quarter hour of each age, in days. Their clicks are that age.
fn insert(ages: &[u16]) -> String {
    let today = Day::of(UnixMs::from_clock(SystemClock.unix_ms()));
    let rows = ages.iter().map(|age| {
        let day = today.back(*age).0;
        format!(
            "INSERT INTO click_days (key, clicks, day) VALUES (7, {age}, {day});
             INSERT INTO click_quarters (key, clicks, bots, quarter) VALUES (7, {age}, 0, {day} * 96)"
        )
    });
    rows.collect::<Vec<_>>().join(";")
}

#[tokio::test]
async fn a_node_without_the_setting_keeps_what_the_fleet_keeps() {
    let fleet = Fleet::small(0).await;
    sql(&fleet, &insert(&[5, 50, 300, 1500, 4000]));
    let (node, _log) = serve(&fleet.database_url(), &[]).await;
    finds(&node.client(), &["default of clicks.keep_days", "default of clicks.keep_quarter_hour_days"]).await;
    node.terminate().await;
    assert_eq!(sql(&fleet, OLDEST), "4000 4000");

    let short = [("STINT_CLICKS__KEEP_DAYS", "30")];
    for (settings, added, oldest) in [
        (&LONG[..], &[4001][..], "1500 300"),
        (&[], &[4002], "1500 300"),
        (&short, &[4003], "5 5"),
        (&[], &[700, 770], "700 5"),
    ] {
        sql(&fleet, &insert(added));
        let (node, log) = serve(&fleet.database_url(), settings).await;
        comes_to(&fleet, OLDEST, oldest).await;
        node.terminate().await;
        assert_eq!(sql(&fleet, OLDEST), oldest);
        assert_eq!(log.log("serve-1").contains("the retention was lowered"), settings == short);
    }
}

#[tokio::test]
async fn a_command_deletes_nothing_and_a_move_keeps_the_retention() {
    let site = Site::with_allocators(0).await;
    let oldest = async || -> String {
        let mut file = SqliteConnection::connect(site.data.join("stint.db").to_str().unwrap()).await.unwrap();
        let found = sqlx::query_scalar(OLDEST).fetch_one(&mut file).await.unwrap();
        file.close().await.map(|()| found).unwrap()
    };
    Program::start(&site.data).await.terminate().await;
    site.in_sqlite(&insert(&[5, 300, 1500, 4000])).await;
    let dev = Program::start_with_flags(&site.data, &[], &LONG).await;
    eventually("the cleanup", || async { oldest().await == "1500 300" }).await;
    dev.terminate().await;

    site.in_sqlite(&insert(&[4000])).await;
    let export = ["links", "export", "--data-dir", site.data.to_str().unwrap()];
    assert!(run(&export, &[("STINT_CLICKS__KEEP_DAYS", "30")]).await.status.success());
    assert_eq!(oldest().await, "4000 4000");

    site.moved(&[("STINT_IDS__SOURCE", "postgres")]).await;
    let _node = site.serve(&[("STINT_IDS__SOURCE", "postgres")]).await;
    eventually("the fleet's cleanup", || async { site.in_postgres(OLDEST) == "1500 300" }).await;
}
