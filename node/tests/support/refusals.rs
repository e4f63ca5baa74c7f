//! Runs a node that must refuse to start.

use super::{last_line, run};

/// Everything that `stint serve` needs except a database.
pub(crate) fn settings<'a>(allocators: &'a str, more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
    let common = [
        ("STINT_CLUSTER__ALLOCATORS", allocators),
        ("STINT_CLUSTER_SECRET", super::SECRET),
        ("STINT_CODE_KEY", "000102030405060708090a0b0c0d0e0f"),
        ("STINT_HTTP__LISTEN", "127.0.0.1:0"),
        ("STINT_ADMIN__LISTEN", "127.0.0.1:0"),
    ];
    // If a variable is given twice, the last value applies.
    let given = |name: &str| more.iter().any(|(other, _)| *other == name);
    common.into_iter().filter(|(name, _)| !given(name)).chain(more.iter().copied()).collect()
}

pub(crate) async fn refused(allocators: &str, more: &[(&str, &str)]) -> String {
    last_line(&run(&["serve"], &settings(allocators, more)).await, 1)
}
