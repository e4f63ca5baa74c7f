//! Decides whether a primary continues this deployment's history, and which number its timeline gets.
//!
//! **Invariant: two histories of the data never get the same number, and a later one gets a higher number.** The numbers
//! of Postgres don't guarantee this. An upgraded or restored server begins again at 1, and two replicas of one primary
//! are both promoted to the next number. So nodes add an offset, which the database records. It is 0 until one of these
//! things happens.
//!
//! The numbers are divided into eras. Adopting a new server begins the next era, so the server that it replaces never
//! catches up, however often it is promoted.

/// The size of an era: a range of timeline numbers. Adopting a new server jumps to the next multiple of this.
const ERA: u32 = 100_000;

/// What nodes have recorded in a database.
#[derive(Clone, Debug, Default)]
pub(super) struct Recorded {
    /// Whether the database was moved to another cluster or restored from a dump since a node last used it, if that is
    /// known.
    pub(super) was_moved: Option<bool>,
    /// Whether any source of link keys has used the database.
    pub(super) has_lanes: bool,
    /// What nodes add to the timeline that Postgres reports, so that timelines keep rising after a restore or upgrade.
    pub(super) offset: u32,
    /// The timeline on which a node last used the database, including the offset.
    pub(super) timeline: u32,
    /// When a node first used the database on `timeline`, in Unix microseconds. Older versions don't record this.
    pub(super) began: Option<i64>,
}

/// The primary that a node has used last.
#[derive(Clone, Copy, Debug)]
pub(super) struct Used {
    /// The primary's timeline, including the offset that nodes add after a restore or upgrade.
    pub(super) timeline: u32,
    /// When a node first used the database on `timeline`, in Unix microseconds.
    pub(super) began: Option<i64>,
    /// The primary's last known WAL position.
    pub(super) position: u64,
}

/// A server that says it is a primary, with everything needed to decide whether nodes may use it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim<'a> {
    /// The timeline that the server reports, without the offset that nodes add after a restore or upgrade.
    pub(super) own_timeline: u32,
    /// The server's flushed WAL position.
    pub(super) position: u64,
    pub(super) recorded: &'a Recorded,
    /// The highest timeline that any node is known to have used, or 0.
    pub(super) newest: u32,
    pub(super) used: Option<Used>,
    pub(super) adopts: Adopts,
}

/// Which kind of database the operator allows to replace the deployment's original database.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Adopts {
    /// No other database is adopted.
    #[default]
    Nothing,
    /// A copy of the original database (`--adopt-database`).
    Copy,
    /// A copy of the original, or an empty database (`--repair-ids`).
    Anything,
}

/// How a server is related to the one on which its data was used last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// The server on which the data was last used, or a promoted replica of that server.
    Same,
    /// The data was copied to this server, for example from a dump.
    Copy,
    /// Nodes have used the data, but didn't record on which server.
    Unrecorded,
    /// No node has used the data.
    New,
}

/// Which timeline offset a server gets when it is accepted as the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Succession {
    /// The server continues the known history, and keeps its recorded offset.
    Continues,
    /// The server needs the next timeline number, because another primary wrote different data under its current
    /// number.
    Diverged,
    /// The server replaces the original database. It gets this offset, which is above all earlier timelines.
    Adopted(u32),
}

/// Why a server must not be used.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Outdated {
    #[error("it is an old primary, whose timeline {timeline} is behind {newest}")]
    Old { timeline: u32, newest: u32 },
    #[error(
        "another server was adopted in its place: set DATABASE_URL to that server, or see \"Return to an older server\" \
         in docs/running/database.md"
    )]
    Replaced,
    #[error(
        "its database is empty, so it isn't adopted: restore the data first, or use --repair-ids to go on without it"
    )]
    Empty,
    #[error(
        "it is a new server or a copy of the database: check DATABASE_URL; if it replaces the old one, start one node \
         once with --adopt-database, or with --repair-ids if IDs may have been lost"
    )]
    NotAdopted,
}

/// The era of a timeline: a number that rises each time another database server is adopted.
pub(super) const fn era(timeline: u32) -> u32 {
    timeline / ERA
}

impl Recorded {
    /// How many promotions lead to `timeline` from the one on which a node last used the database, and at least one.
    /// Nodes may have used each of the timelines between them on a server whose data is lost.
    pub(super) fn promotions_to(&self, timeline: u32) -> u32 {
        let is_known = self.timeline > 0 && era(self.timeline) == era(timeline);
        if is_known { timeline.saturating_sub(self.timeline).max(1) } else { 1 }
    }
}

impl Claim<'_> {
    /// The server's timeline, with the recorded offset.
    pub(super) const fn timeline(&self) -> u32 {
        self.recorded.offset.saturating_add(self.own_timeline)
    }

    pub(super) fn origin(&self) -> Origin {
        match self.recorded.was_moved {
            // A timeline below the recorded one also reveals a copy: the files were moved, for example from Amazon RDS
            // to Aurora.
            Some(false) if self.recorded.timeline <= self.timeline() => Origin::Same,
            Some(_) => Origin::Copy,
            None if self.recorded.has_lanes => Origin::Unrecorded,
            None => Origin::New,
        }
    }

    /// Decides whether the server may be the primary, and with which timeline offset.
    pub(super) fn judge(&self) -> Result<Succession, Outdated> {
        let (timeline, newest, origin) = (self.timeline(), self.newest, self.origin());
        let is_adopted = match origin {
            Origin::Same => false,
            Origin::Copy | Origin::Unrecorded => self.adopts != Adopts::Nothing,
            Origin::New => self.adopts == Adopts::Anything && newest > 0,
        };
        if is_adopted {
            let highest = newest.max(timeline).max(self.recorded.timeline);
            return Ok(Succession::Adopted((era(highest) + 1).saturating_mul(ERA)));
        }
        let is_usable = match origin {
            _ if newest == 0 => true,
            Origin::Same if era(timeline) < era(newest) => return Err(Outdated::Replaced),
            Origin::Same if timeline < newest => return Err(Outdated::Old { timeline, newest }),
            Origin::Same if timeline == newest && self.has_diverged() => return Ok(Succession::Diverged),
            // A timeline of a later era (the number range of a replacement database) would make all other nodes drop
            // their primary. So it needs `--adopt-database`, in case this node has a wrong URL.
            Origin::Same | Origin::Unrecorded => {
                timeline >= newest && (era(timeline) == era(newest) || self.adopts != Adopts::Nothing)
            }
            Origin::New if self.adopts == Adopts::Copy => return Err(Outdated::Empty),
            // Even on the highest timeline, it may run beside the original, and the nodes would write to both.
            Origin::Copy | Origin::New => false,
        };
        if is_usable { Ok(Succession::Continues) } else { Err(Outdated::NotAdopted) }
    }

    /// Whether the data moves to `timeline` by a promotion. A node that hasn't used a primary yet can only tell if no
    /// other node has recorded that timeline before it.
    pub(super) fn is_failover_to(&self, timeline: u32) -> bool {
        let before = self.used.map_or(self.recorded.timeline, |used| used.timeline);
        (1..timeline).contains(&before) && era(before) == era(timeline)
    }

    /// Whether the server lacks data that was written under its timeline number. Nodes record a timeline in the
    /// database before they announce it, so a server that doesn't have the record has another history.
    fn has_diverged(&self) -> bool {
        let (recorded, timeline) = (self.recorded, self.timeline());
        let differs = |used: Used| used.began != recorded.began || used.position > self.position;
        recorded.began.is_some() && recorded.timeline < timeline
            || self.used.filter(|used| used.timeline == timeline).is_some_and(differs)
    }
}

#[cfg(test)]
mod tests;
