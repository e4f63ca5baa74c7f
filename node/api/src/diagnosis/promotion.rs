//! Advises on a failover while no primary answers: what each replica lacks, and whether to wait for another.
//!
//! A node checks the primary only twice a second, so the primary may have confirmed commits beyond the last position
//! that the node knows. That is why no advice calls a promotion lossless.

use stint_model::health::database::{Database, Replica};

use super::{Advice, short_name};
use crate::format::number;

impl Advice {
    /// Completes the advice for a missing primary with what is known of the replicas.
    pub(super) fn weigh_promotion(&mut self, database: &Database) {
        let others = || database.replicas.iter().filter(|server| !server.was_primary);
        // A node that has never had a primary doesn't know which of the silent servers it is, how far it got, or whether
        // its commits waited for a replica.
        let knows_primary = others().count() < database.replicas.len();
        let misses_replica = others().filter(|server| !server.is_reachable).count() > usize::from(!knows_primary);
        let best = others().filter_map(|server| Some((server.missing_bytes?, short_name(&server.server)))).min();
        let if_lost = match best {
            _ if misses_replica && (database.is_synchronous || !knows_primary) => {
                "Don’t promote a replica yet: one that doesn’t answer may be the only one with the latest confirmed \
                 links. Bring that back first, unless it wasn’t a synchronous replica."
                    .to_owned()
            }
            Some((_, name)) => format!(
                "If it is lost, keep it stopped and promote a replica: {name} has received the most. Whatever that one \
                 lacks is then lost."
            ),
            None => "If it is lost, keep it stopped and promote a replica, or restore a backup.".to_owned(),
        };
        self.action = format!("{} {if_lost}", self.action);
        self.detail
            .extend(others().filter_map(|it| distance(it, knows_primary)).map(|distance| format!("; {distance}")));
    }
}

fn distance(replica: &Replica, knows_primary: bool) -> Option<String> {
    let name = short_name(&replica.server);
    Some(match replica.missing_bytes? {
        0 if !knows_primary => format!("{name} is furthest, but how far the primary got is unknown"),
        bytes if !knows_primary => format!("{name} is {} bytes behind the furthest replica", number(bytes)),
        0 => format!("{name} has reached the primary’s last known position"),
        bytes => format!("{name} is {} bytes behind the primary’s last known position", number(bytes)),
    })
}
