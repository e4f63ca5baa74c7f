//! Migrations keep the data of earlier versions.

use sqlx::{Connection as _, PgConnection, SqliteConnection};
use stint_model::links::alias::Alias;
use stint_storage::migrations;

/// The last schema without statistics by owner.
const EARLIER: i64 = 2;
const CLICKS: &str = "
    INSERT INTO links (key, created_at, owner_id, url, version)
        VALUES (7, 0, 0, 'https://a.example/', 1), (8, 0, 1, 'https://b.example/', 1);
    INSERT INTO click_totals (key, clicks) VALUES (7, 3), (8, 4);
    INSERT INTO click_days (key, day, clicks) VALUES (7, 20000, 3), (8, 20000, 4);
    INSERT INTO aliases (key, alias) VALUES (7, '0123456789_abcdefghijklmnopqrstuvwxyz-ABCDEFGHIJKLMNOPQRSTUVWXYZ')";
const COUNTS: &str =
    "SELECT click_totals.clicks, click_days.clicks FROM click_totals JOIN click_days USING (key) ORDER BY key";

macro_rules! check {
    ($connection:expr, $migrations:expr) => {
        let mut connection = $connection.await.unwrap();
        $migrations.run_to(EARLIER, &mut connection).await.unwrap();
        sqlx::raw_sql(CLICKS).execute(&mut connection).await.unwrap();
        $migrations.run(&mut connection).await.unwrap();
        let counts: Vec<(i64, i64)> = sqlx::query_as(COUNTS).fetch_all(&mut connection).await.unwrap();
        assert_eq!(counts, [(3, 3), (4, 4), (3, 3), (4, 4), (7, 7)], "two links, their owners, and all links");
        let names = sqlx::query_scalar("SELECT alias FROM aliases ORDER BY alias").fetch_all(&mut connection).await;
        let names: Vec<Alias> = names.unwrap().into_iter().map(Alias::from_stored).collect();
        assert_eq!(names[1..], [names[0].caseless_form(), names[0].look_alike_form()]);
    };
}

#[tokio::test]
async fn clicks_are_added_up_by_owner_and_aliases_get_their_forms() {
    let url = tokio::task::spawn_blocking(crate::support::fresh_database).await.unwrap();
    check!(PgConnection::connect(&url), migrations::postgres());
    check!(SqliteConnection::connect("sqlite::memory:"), migrations::sqlite());
}
