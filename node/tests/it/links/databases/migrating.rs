//! `stint migrate` finds the primary.

use crate::support::connecting::{assert_says, migrate, stint};
use crate::support::fleet::database_url;
use crate::support::{Postgres, last_line};

#[tokio::test]
async fn neither_a_silent_server_nor_a_replica_hides_the_primary() {
    let primary = Postgres::start();
    primary.execute("CREATE DATABASE stint");
    primary.execute("CREATE ROLE guest LOGIN");
    // Amazon Aurora has no functions for the write-ahead log.
    for function in ["pg_current_wal_lsn", "pg_current_wal_flush_lsn", "pg_last_wal_receive_lsn"] {
        primary.execute_on("stint", &format!("ALTER FUNCTION {function}() RENAME TO no_{function}"));
    }
    let replica = primary.replica();
    let both = database_url([replica.port(), primary.port()]);
    let refused = last_line(&stint("migrate", &both.replace("postgres@", "guest@"), &[]).await, 1);
    assert_says(&refused, &[&format!(":{}/stint", primary.port()), "permission denied", "owner of the tables"]);

    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = silent.local_addr().unwrap().port();
    let warnings = migrate(&database_url([silent, replica.port(), primary.port()]), &[]).await;
    assert_says(&warnings, &[&format!(":{silent} is unreachable")]);
    assert_eq!(primary.execute_on("stint", "SELECT count(*) FROM links"), "0");

    primary.crash();
    let away = last_line(&stint("migrate", &both, &[]).await, 1);
    assert_says(&away, &[&format!(":{} is unreachable", primary.port()), "it is a replica"]);

    replica.promote();
    primary.launch();
    assert_says(&migrate(&both, &[]).await, &[&format!(":{}/stint accepts writes too", primary.port())]);
}
