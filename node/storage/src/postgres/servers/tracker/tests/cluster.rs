//! A model of three Postgres servers with streaming replication.
//!
//! Each server has a log, and a replica copies its upstream's log for as long as its own is a prefix of that. So forks
//! arise as they do in reality: from promoting a replica that lags, or from writing to an old primary.

use super::super::super::succession::Recorded;
use super::*;

pub(super) const SERVERS: usize = 3;

/// One entry of the write-ahead log, with the state of the database after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    /// Unique among the entries of all servers.
    id: i64,
    /// The ID of the promotion that made the entry's writer a primary. Unlike a timeline, it is unique.
    pub(super) writer: i64,
    /// Whether a node has committed a link here. Other entries are promotions and timeline records.
    pub(super) has_link: bool,
    pub(super) position: u64,
    /// Postgres' own timeline.
    pub(super) timeline: u32,
    /// The timeline record: its number, its offset, and when it began.
    record: (u32, u32, i64),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Machine {
    pub(super) log: Vec<Entry>,
    /// The server that this replica follows. `None` on a primary.
    pub(super) upstream: Option<usize>,
    /// Whether a node has recorded a timeline here since the promotion. No node writes links before that.
    is_recorded: bool,
    pub(super) is_paused: bool,
    pub(super) is_silent: bool,
}

#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) machines: [Machine; SERVERS],
    /// The highest of Postgres' own timelines so far.
    pub(super) highest: u32,
    last_id: i64,
}

impl Machine {
    pub(super) fn head(&self) -> Entry {
        *self.log.last().unwrap()
    }

    pub(super) const fn is_primary(&self) -> bool {
        self.upstream.is_none()
    }

    /// The value of the row `timeline` in `settings`.
    pub(super) fn record(&self) -> String {
        let (timeline, offset, began) = self.head().record;
        format!("{timeline} {offset} {began}")
    }

    pub(super) fn recorded(&self) -> Recorded {
        let (timeline, offset, began) = self.head().record;
        Recorded { was_moved: Some(false), has_lanes: true, offset, timeline, began: Some(began) }
    }

    /// The server's timeline, including the recorded offset.
    pub(super) fn timeline(&self) -> u32 {
        self.recorded().offset + self.head().timeline
    }
}

impl Cluster {
    /// The first server is the primary, and the others follow it.
    pub(super) fn new() -> Self {
        let first = Entry { id: 0, writer: 0, has_link: false, position: 100, timeline: 1, record: (1, 0, 0) };
        let primary = Machine { log: vec![first], is_recorded: true, ..Machine::default() };
        let replica = Machine { upstream: Some(0), ..primary.clone() };
        Self { machines: [primary, replica.clone(), replica], highest: 1, last_id: 0 }
    }

    /// Appends an entry of `size` bytes that changes nothing, and returns it.
    pub(super) fn append(&mut self, at: usize, size: u64) -> &mut Entry {
        self.last_id += 1;
        let machine = &mut self.machines[at];
        let head = machine.head();
        machine.log.push(Entry { id: self.last_id, has_link: false, position: head.position + size, ..head });
        machine.log.last_mut().unwrap()
    }

    pub(super) fn commit(&mut self, at: usize) {
        if self.machines[at].is_primary() && self.machines[at].is_recorded {
            self.append(at, 1).has_link = true;
        }
    }

    /// Starts the next timeline. Two replicas of one primary both get the same number.
    pub(super) fn promote(&mut self, at: usize) {
        let entry = self.append(at, 1);
        entry.writer = entry.id;
        entry.timeline += 1;
        let timeline = entry.timeline;
        self.highest = self.highest.max(timeline);
        self.machines[at].upstream = None;
        self.machines[at].is_recorded = false;
    }

    /// Writes the timeline record, as `record::write` does.
    pub(super) fn write_record(&mut self, at: usize, offset: u32) {
        let entry = self.append(at, 1);
        let timeline = offset + entry.timeline;
        if entry.record.0 != timeline {
            entry.record = (timeline, offset, entry.id);
        }
        self.machines[at].is_recorded = true;
    }

    /// Makes a server a replica, and discards what its new upstream lacks, as `pg_rewind` does.
    pub(super) fn rewind(&mut self, at: usize, upstream: usize) {
        let pairs = self.machines[at].log.iter().zip(&self.machines[upstream].log);
        let shared = pairs.take_while(|(own, its)| own == its).count();
        self.machines[at].log.truncate(shared);
        self.machines[at].upstream = Some(upstream);
    }

    /// Restores a primary's files to an earlier state of its timeline. Returns whether anything was lost.
    pub(super) fn roll_back(&mut self, at: usize) -> bool {
        let machine = &mut self.machines[at];
        let head = machine.head();
        let is_possible = machine.is_primary() && head.id != head.writer;
        if is_possible {
            machine.log.pop();
        }
        is_possible
    }

    /// The server that a replica streams from, unless it has forked from that one or can't reach it.
    fn source(&self, at: usize) -> Option<&Machine> {
        let upstream = &self.machines[self.machines[at].upstream?];
        if !upstream.is_silent && upstream.log.starts_with(&self.machines[at].log) { Some(upstream) } else { None }
    }

    pub(super) fn replicate(&mut self) {
        for at in 0..SERVERS {
            if let Some(source) = self.source(at)
                && !self.machines[at].is_paused
            {
                self.machines[at].log = source.log.clone();
            }
        }
    }

    /// The result of a health check.
    pub(super) fn check(&self, at: usize) -> Result<Check, ProbeError> {
        let machine = &self.machines[at];
        let Entry { timeline, position, .. } = machine.head();
        if machine.is_silent {
            return unreachable(true);
        }
        let record = Some(TimelineRecord::new(Some(&machine.record())));
        if machine.is_primary() {
            return Ok(Check { record, ..check(Role::Primary { timeline, position, writable: true }) });
        }
        let source = self.source(at).map(Machine::head);
        let progress = Progress {
            replayed: position,
            received: source.map(|head| head.position),
            following: source.map(|head| head.timeline),
            paused: machine.is_paused,
            replay_age: Some(Duration::from_secs(1)),
        };
        Ok(Check { record, ..check(Role::Replica(progress)) })
    }
}
