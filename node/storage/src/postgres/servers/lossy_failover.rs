//! Records a failover after which confirmed changes may be missing, because replication was asynchronous.
//!
//! Stint can't undo such a loss, so nothing stops. But a lost revocation or deletion shows no symptom, and the only copy
//! of it is on the old primary, which the operator is about to rebuild. The record is a row of `settings`, so that nodes
//! which start later, and `stint doctor`, report it too.

use sqlx::PgConnection;
use stint_model::health::database::LossyFailover;
use stint_model::values::timestamp::UnixMs;

/// The name of the row. Its value is the new timeline, the time of the failover, and that of the last commit that the
/// promoted server has received, if it is known.
pub(super) const SETTING: &str = "lossy_failover";

/// A promoted server keeps the time of the last commit that it has replayed, until it restarts. The first node to record
/// a timeline's failover has the best chance to learn that time, so later ones leave the row alone.
const WRITE: &str = "
INSERT INTO settings (name, value)
VALUES ($1, concat_ws(' ', $2, (extract(epoch FROM clock_timestamp()) * 1000)::bigint,
                      floor(extract(epoch FROM pg_last_xact_replay_timestamp()) * 1000)::bigint))
ON CONFLICT (name) DO UPDATE
SET value = CASE WHEN split_part(settings.value, ' ', 1) = $2::text THEN settings.value ELSE excluded.value END
RETURNING value";

/// Records that the failover to this timeline may have lost changes.
pub(super) async fn write(transaction: &mut PgConnection, timeline: u32) -> sqlx::Result<Option<LossyFailover>> {
    let value: String = sqlx::query_scalar(WRITE)
        .persistent(false)
        .bind(SETTING)
        .bind(i64::from(timeline))
        .fetch_one(transaction)
        .await?;
    Ok(parse(&value))
}

pub(super) fn parse(value: &str) -> Option<LossyFailover> {
    let mut times = value.split(' ').skip(1).map(|word| word.parse().ok().map(UnixMs::from_clock));
    Some(LossyFailover { at: times.next()??, last_commit: times.next().flatten() })
}
