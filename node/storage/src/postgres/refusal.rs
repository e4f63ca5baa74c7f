//! Classifies Postgres errors as permanent or transient.
//!
//! The codes are explained in appendix A of PostgreSQL's manual. An unknown error counts as transient. So do internal
//! errors (class XX): proxies of managed services use them for outages, and a replica may still answer.

use super::connection::{code, is_pooler_error};

/// Whether the server would refuse the same statement again.
pub(super) fn is_permanent(error: &sqlx::Error) -> bool {
    // 0A: not supported. 3F: no such schema. 42: syntax, privileges, or a missing table, column or function.
    is_about_values(error) || (has_class(error, &["0A", "3F", "42"]) && !is_pooler_error(error))
}

/// Whether the server would refuse the same values again, but may accept others.
pub(super) fn is_about_values(error: &sqlx::Error) -> bool {
    // The SQLSTATE classes for too many rows (21), an invalid value (22), a constraint (23), a trigger (27, P0), a
    // view's check (44) and a limit (54). A unique constraint (23505) means that another transaction came first, and
    // the next attempt sees its row.
    has_class(error, &["21", "22", "23", "27", "44", "54", "P0"]) && code(error) != Some("23505")
}

fn has_class(error: &sqlx::Error, classes: &[&str]) -> bool {
    code(error).is_some_and(|code| classes.iter().any(|class| code.starts_with(class)))
}
