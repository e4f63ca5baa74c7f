//! Resetting a link's statistics subtracts its clicks from all totals that include them, even if it is interrupted.

use serde_json::json;
use stint_model::links::statistics::count::{Count, Groups};
use stint_model::links::statistics::period::{Period, Quarter};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;

use super::{comes_to, finds, sql};
use crate::support::fleet::{Fleet, create, on_both_databases};
use crate::support::statistics::wait_for_visits;
use crate::support::{away_from_midnight, in_parallel};

#[tokio::test]
async fn after_hand_overs_each_team_loses_exactly_the_clicks_that_it_got() {
    on_both_databases(async |admin| {
        let teams = in_parallel(1, ["a", "b", "c"], |name| admin.of_owner(name, &["links:read", "links:write"])).await;
        let click = async |code: &str, times| in_parallel(1, 0..times, |_| admin.location(code)).await;
        for team in &teams {
            click(&create(team, "https://example.com/stays").await, 20).await;
        }
        let code = create(&teams[0], "https://example.com/moves").await;
        let path = format!("/api/v1/links/{code}");
        click(&code, 1).await;
        wait_for_visits(&teams[0], "/api/v1/stats", 21, 0).await;
        for (team, clicks) in [("b", 2), ("a", 4), ("c", 8)] {
            assert_eq!(admin.put(&format!("{path}/owner"), &json!({ "owner": team })).await.status, 200);
            click(&code, clicks).await;
        }
        // These edits push the hand-overs out of the link's history.
        for number in 0..50 {
            admin.patch(&path, &json!({ "title": number.to_string() })).await;
        }
        for (team, clicks) in teams.iter().zip([25, 22, 28]) {
            wait_for_visits(team, "/api/v1/stats", clicks, 0).await;
        }
        for _ in 0..2 {
            assert_eq!(teams[2].delete(&format!("{path}/stats")).await.status, 204);
            for team in &teams {
                wait_for_visits(team, "/api/v1/stats", 20, 0).await;
            }
        }
    })
    .await;
}

#[tokio::test]
async fn the_reset_of_an_old_link_is_completed_after_a_failure_and_needs_few_statements() {
    away_from_midnight(0).await;
    let fleet = Fleet::small(1).await;
    let client = fleet.client(0);
    let code = create(&client, "https://example.com/").await;
    client.location(&code).await;
    comes_to(&fleet, "SELECT count(*) FROM click_days", "3").await;
    // Other links have added one click a day to the sums of the team and of all links.
    sql(
        &fleet,
        "INSERT INTO click_days (key, day, clicks)
         SELECT key, day - age, 1 + (key > 2 ^ 61)::integer FROM click_days, generate_series(1, 730) AS age;
         UPDATE click_totals SET clicks = (SELECT sum(clicks) FROM click_days WHERE key = click_totals.key);
         ALTER TABLE click_days ADD CONSTRAINT fault CHECK (day > TODAY - 300) NOT VALID;
         CREATE TABLE deletions ();
         CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
             AS 'BEGIN INSERT INTO deletions DEFAULT VALUES; RETURN NULL; END';
         CREATE TRIGGER note AFTER DELETE ON click_days EXECUTE FUNCTION note()",
    );
    assert_eq!(client.delete(&format!("/api/v1/links/{code}/stats")).await.status, 204);
    assert_eq!(client.get(&format!("/api/v1/links/{code}/stats")).await.json()["clicks"], 0);
    finds(&client, &["can’t finish resets of statistics", "fault"]).await;
    sql(&fleet, "ALTER TABLE click_days DROP CONSTRAINT fault");
    comes_to(&fleet, "SELECT count(*) FROM click_days JOIN links USING (key)", "0").await;
    for table in ["click_totals", "click_days"] {
        let sums = format!("SELECT sum(clicks) FROM {table} WHERE key <> {} GROUP BY key", i64::MAX - 1);
        comes_to(&fleet, &sums, "730\n730").await;
    }
    assert_eq!(sql(&fleet, "SELECT count(*) < 30 FROM deletions"), "t");
}

#[tokio::test]
async fn subtractions_that_an_older_release_has_queued_are_applied() {
    let fleet = Fleet::small(1).await;
    let (quarter, all) = (Quarter(96 * sql(&fleet, "SELECT TODAY").parse::<i32>().unwrap()), Subject::ALL.number());
    let groups = Groups { owner: None, others: vec![Subject::ALL] };
    let link = Subject::from_number(7).unwrap();
    let count = |period| Count { groups: groups.clone(), ..Count::new(link, period, Tally::of_people(2)) };
    // A batch that begins with 2 is subtracted.
    let batch = Count::write_all(&[Period::Day(quarter.day()), Period::Quarter(quarter)].map(count), vec![2]);
    let (day, quarter, batch) = (quarter.day().0, quarter.0, hex::encode(batch));
    let stored = format!(
        "INSERT INTO click_totals (key, clicks) VALUES ({all}, 9);
         INSERT INTO click_days (key, day, clicks) VALUES ({all}, {day}, 5);
         INSERT INTO click_quarters (key, quarter, clicks, bots) VALUES ({all}, {quarter}, 2, 0);
         INSERT INTO click_queue (at, clicks, owner_id, part, cost, counts) VALUES (1, 0, 1, -1, 300, '\\x{batch}')"
    );
    sql(&fleet, &stored);
    fleet.client(0).get("/wakes-the-counter").await;
    for (table, left) in [("click_totals", "7"), ("click_days", "3"), ("click_quarters", "")] {
        comes_to(&fleet, &format!("SELECT clicks FROM {table} WHERE key = {all}"), left).await;
    }
}
