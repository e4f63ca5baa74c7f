//! Missing, older and newer schemas, and servers that are unreachable or reject the node: each has a clear error on one
//! line.

use std::assert_matches;

use sqlx::{Connection as _, PgConnection};
use stint_model::ports::error_chain::Chain;
use stint_testbed::postgres::fresh_database;

use super::*;
use crate::migrations;
use crate::postgres::schema::check_schema;

async fn checked(store: &PgStore) -> Result<(), SchemaError> {
    check_schema(&store.servers.primary().unwrap().pool).await
}

#[track_caller]
fn assert_contains(error: &impl std::error::Error, parts: &[&str]) {
    let text = error.to_string();
    assert!(parts.iter().all(|part| text.contains(part)) && !text.contains('\n'), "{text}");
}

#[tokio::test]
async fn concurrent_migrations_create_the_schema_once() {
    let url = fresh_database();
    let error = checked(&open(&url)).await.unwrap_err();
    assert!(matches!(error, SchemaError::Missing { .. }) && !error.is_unreachable(), "{error:?}");
    assert_contains(&error, &["no schema", "`stint migrate`", url.rsplit('/').next().unwrap()]);
    let reports = futures_util::future::join_all((0..3).map(|_| migrate(&url))).await;
    let newest = reports[0].as_ref().unwrap().now;
    assert!(newest >= 1 && reports.iter().all(|report| report.as_ref().unwrap().now == newest));
    assert_eq!(migrate(&url).await.unwrap().before, Some(newest));
    checked(&open(&url)).await.unwrap();
}

#[tokio::test]
async fn the_error_for_an_older_schema_says_what_to_run() {
    let (store, ()) = fresh().await;
    run(&store, "DELETE FROM _sqlx_migrations").await;
    run(
        &store,
        "INSERT INTO _sqlx_migrations (version, description, success, checksum, execution_time) VALUES (0, '', true, '', 0)",
    )
    .await;
    let error = checked(&store).await.unwrap_err();
    assert_matches!(error, SchemaError::Older { version: 0, .. });
    assert_contains(&error, &["`stint migrate`"]);
}

#[tokio::test]
async fn a_newer_schema_is_accepted_unless_it_needs_a_newer_program() {
    let url = database();
    let store = open(&url);
    run(
        &store,
        "INSERT INTO _sqlx_migrations (version, description, success, checksum, execution_time)
         VALUES (9999, 'from the future', true, '', 0)",
    )
    .await;
    checked(&store).await.unwrap();
    let report = migrate(&url).await.unwrap();
    assert_eq!((report.before, report.now), (Some(9999), 9999));

    run(&store, "UPDATE settings SET value = '9998' WHERE name = 'schema_min_version'").await;
    for error in [checked(&store).await.unwrap_err(), refused_migration(&url).await] {
        assert_matches!(error, SchemaError::Newer { version: 9999, .. });
        assert_contains(&error, &["9999", "newer version of Stint"]);
    }
}

#[tokio::test]
async fn a_schema_with_a_known_version_but_another_checksum_is_refused() {
    let url = database();
    let store = open(&url);
    run(&store, "UPDATE _sqlx_migrations SET checksum = 'another' WHERE version = 2").await;
    for error in [checked(&store).await.unwrap_err(), refused_migration(&url).await] {
        assert!(matches!(error, SchemaError::Foreign { version: 2, .. }) && !error.is_unreachable(), "{error:?}");
        assert_contains(&error, &["no release of Stint created (version 2 differs)", "empty database"]);
    }
}

#[tokio::test]
async fn the_error_for_a_missing_extension_says_what_to_run() {
    let url = fresh_database();
    shared().execute("CREATE ROLE no_owner LOGIN");
    shared().execute_on(url.rsplit('/').next().unwrap(), "GRANT CREATE ON SCHEMA public TO no_owner");
    let error = refused_migration(&url.replace("postgres@", "no_owner@")).await;
    assert_matches!(error, SchemaError::Extension { .. });
    assert_contains(&error, &["CREATE EXTENSION pg_trgm", "`stint migrate`"]);
}

#[tokio::test]
async fn rejections_and_unreachable_servers_have_different_errors() {
    shared().execute("CREATE ROLE locked_out NOLOGIN PASSWORD 'secret'");
    let refusing = shared().url("postgres").replace("postgres@", "locked_out:secret@");
    let error = checked(&open(&refusing)).await.unwrap_err();
    assert!(matches!(error, SchemaError::Credentials { .. }) && !error.is_unreachable(), "{error:?}");
    for error in [error.into(), migrate(&refusing).await.unwrap_err()] {
        assert_contains(&error, &["locked_out", "user"]);
        assert!(!Chain(&error).to_string().contains("secret"));
    }

    let error = checked(&open(&shared().url("nowhere"))).await.unwrap_err();
    assert!(matches!(error, SchemaError::NoDatabase { .. }) && !error.is_unreachable(), "{error:?}");
    assert_contains(&error, &["/nowhere"]);
    assert_contains(&migrate(&shared().url("nowhere")).await.unwrap_err(), &["nowhere", "create the database"]);

    let port = stint_testbed::free_port();
    let url = format!("postgres://u:secret@127.0.0.1:{port}/stint");
    let error = checked(&open(&url)).await.unwrap_err();
    assert!(error.is_unreachable(), "{error:?}");
    assert_contains(&error, &[&format!("127.0.0.1:{port}/stint")]);
    assert_contains(&migrate(&url).await.unwrap_err(), &[&format!("127.0.0.1:{port} is unreachable")]);
    assert_contains(&migrate("no url").await.unwrap_err(), &["correct the database's URL"]);
}

#[tokio::test]
async fn a_schema_that_the_driver_began_is_completed_in_its_format() {
    let url = fresh_database();
    let mut connection = PgConnection::connect(&url).await.unwrap();
    migrations::postgres().run_to(2, &mut connection).await.unwrap();
    assert_eq!(migrate(&url).await.unwrap().before, Some(2));
    checked(&open(&url)).await.unwrap();
    // The driver compares the checksums, and would fail if it applied a migration again.
    migrations::postgres().run(&mut connection).await.unwrap();
}

#[tokio::test]
async fn only_errors_that_would_repeat_are_refusals() {
    let mut connection = PgConnection::connect(&fresh_database()).await.unwrap();
    let permanent = "0A000 22001 23502 23514 3F000 42501 42601 42703 42P01 54000 P0001";
    let passing = "08006 23505 25006 26000 28P01 40001 40P01 42P05 53100 53300 55P03 57014 57P01 58030 XX000";
    for code in permanent.split(' ').chain(passing.split(' ')) {
        let raise = sqlx::AssertSqlSafe(format!("DO $$ BEGIN RAISE SQLSTATE '{code}'; END $$"));
        let error = failed("test")(sqlx::raw_sql(raise).execute(&mut connection).await.unwrap_err());
        assert_eq!(error.retryable(), passing.contains(code), "{error:?}");
    }
}

async fn refused_migration(url: &str) -> SchemaError {
    match migrate(url).await {
        Err(crate::postgres::MigrateError::Schema(error)) => error,
        other => panic!("{other:?}"),
    }
}
