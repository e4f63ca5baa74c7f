//! Finds out whether the primary has the synchronous replicas that its commits wait for, also while nobody commits.

use sqlx::{Executor as _, FromRow as _, PgConnection};
use stint_model::health::database::Standbys;

use crate::postgres::connection::code;

/// Finds commits of any node that wait for a synchronous standby. Postgres has no time limit for this wait, and doesn't
/// notice if their clients disconnect. An ordinary role sees the names of the replicas, but not their `sync_state`.
///
/// Postgres doesn't say when a wait began. So statements that queue for a row on purpose are left out: they can be
/// seconds old when their commit begins, and all nodes would refuse changes although the standby answers.
const STANDBYS: &str = "/* stint check */
SELECT EXISTS (SELECT FROM pg_stat_activity
               WHERE wait_event = 'SyncRep' AND usename = session_user AND datname = current_database()
                 AND query_start < clock_timestamp() - interval '3 seconds' AND query NOT LIKE '/* stint queues */%'),
       CASE WHEN current_setting('synchronous_commit') <> 'local' THEN current_setting('synchronous_standby_names') END,
       (SELECT string_agg(application_name, chr(10)) FROM pg_stat_replication WHERE application_name <> 'pg_basebackup')";

/// Returns whether commits have been waiting for a standby for seconds, and how many standbys are needed and connected.
/// Returns `(false, None)` if the role may not see this.
pub(super) async fn read(connection: &mut PgConnection) -> sqlx::Result<(bool, Option<Standbys>)> {
    let row = match connection.fetch_one(sqlx::raw_sql(STANDBYS)).await {
        Err(error) if code(&error) == Some("42501") => return Ok((false, None)),
        row => row?,
    };
    let (is_stuck, setting, replicas) = <(bool, Option<&str>, Option<&str>)>::from_row(&row)?;
    let replicas = replicas.into_iter().flat_map(|names| names.split('\n'));
    Ok((is_stuck, setting.filter(|setting| !setting.is_empty()).map(|setting| count(setting, replicas))))
}

/// Counts the needed and the connected standbys. `setting` is `synchronous_standby_names`, in one of the forms `a, b`,
/// `2 (a, b)`, `FIRST 2 (a, b)` and `ANY 2 (a, b)`. Postgres compares names in any letter case, even quoted ones.
fn count<'a>(setting: &str, replicas: impl Iterator<Item = &'a str>) -> Standbys {
    let numbered = setting.trim().strip_suffix(')').and_then(|setting| setting.split_once('('));
    let (number, list) = numbered.unwrap_or(("1", setting));
    let mut is_quoted = false;
    let names = list.split(|letter| {
        is_quoted ^= letter == '"';
        letter == ',' && !is_quoted
    });
    let names: Vec<_> = names.map(|name| name.trim().trim_matches('"').replace("\"\"", "\"")).collect();
    let is_listed = |replica: &&str| names.iter().any(|name| name == "*" || name.eq_ignore_ascii_case(replica));
    Standbys {
        needed: number.split_whitespace().last().and_then(|number| number.parse().ok()).unwrap_or(1),
        connected: replicas.filter(is_listed).count(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_of_the_setting_is_understood() {
        for (setting, needed, connected) in [
            ("a", 1, 1),
            ("x, y", 1, 0),
            ("*", 1, 3),
            ("2(A, x)", 2, 1),
            (" first 2 (a, \"DB-2\") ", 2, 2),
            ("ANY 3 (*)", 3, 3),
            ("\"c, (d)\"", 1, 1),
        ] {
            assert_eq!(
                count(setting, ["a", "db-2", "c, (d)"].into_iter()),
                Standbys { needed, connected },
                "{setting}"
            );
        }
    }
}
