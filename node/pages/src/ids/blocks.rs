//! The latest blocks of a namespace, as a picture with a lane for each node, and as a table.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::try_join;
use stint_api::format::{number, span};
use stint_api::http::error::Problem;
use stint_api::http::state::IdApi;
use stint_idgen::allocator::{GrantFate, HolderId};
use stint_model::access::identity::Identity;
use stint_model::ports::coordination::NamespaceReport;
use stint_service::diagnosis::{MemberState, Overview};
use stint_service::ids::decode::{Block, DecodeError};

use super::visit::unless_silent;

/// How many of the latest blocks the page shows.
const SHOWN: usize = 20;
/// How many live blocks it shows, however old: a quiet node holds its block for long.
const SHOWN_LIVE: usize = 50;
/// The width that stands for IDs between two blocks, in the units of [`width`].
const GAP: u32 = 3;

/// What the page shows of a namespace's blocks.
pub(super) enum Blocks {
    /// Nothing, because the namespace is ordered or unknown.
    None,
    /// Why there is no picture.
    Missing(&'static str),
    Shown(Picture),
}

pub(super) struct Picture {
    /// The blocks, the lowest first.
    pub(super) pieces: Vec<Piece>,
    pub(super) lanes: Vec<Lane>,
    /// Whether older blocks are live too.
    pub(super) omits_live: bool,
}

/// The node that makes the page.
#[derive(Clone, Copy, Default)]
pub(super) struct OwnNode<'a> {
    /// Its name in the allocators' records.
    pub(super) name: &'a str,
    pub(super) has_ids: bool,
}

/// The blocks of one node.
pub(super) struct Lane {
    pub(super) node: String,
    /// Whether the node has made this page.
    pub(super) is_own: bool,
    /// The number of the member in the node's process.
    pub(super) member: Option<u64>,
    /// That member's icon and state, unless it simply follows.
    pub(super) state: Option<(&'static str, &'static str)>,
    /// The node's latest live blocks in words.
    pub(super) holds: String,
}

/// A block in the picture and in the table.
pub(super) struct Piece {
    pub(super) node: String,
    /// Changes with each start of the node.
    holder: HolderId,
    pub(super) first: String,
    pub(super) last: String,
    pub(super) count: String,
    pub(super) mark: Mark,
    /// How many IDs of a returned block were issued.
    pub(super) used: Option<String>,
    pub(super) age: Option<String>,
    /// The left edge and the width, in percent of the lane.
    pub(super) x: f64,
    pub(super) width: f64,
}

/// What became of a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mark {
    Live,
    Used,
    Returned,
    Lost,
}

impl Mark {
    pub(super) const ALL: [Self; 4] = [Self::Live, Self::Used, Self::Returned, Self::Lost];

    fn of(block: &Block) -> Self {
        match block.grant.fate {
            GrantFate::Live => Self::Live,
            GrantFate::Returned { used_to } if used_to == block.grant.range.end() => Self::Used,
            GrantFate::Returned { .. } => Self::Returned,
            GrantFate::Lost => Self::Lost,
        }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Live => "Live",
            Self::Used => "Used",
            Self::Returned => "Returned",
            Self::Lost => "Lost",
        }
    }
}

impl Blocks {
    pub(super) async fn read(
        api: &IdApi,
        sender: &Identity,
        namespace: &NamespaceReport,
        is_current: bool,
        own: OwnNode<'_>,
    ) -> Result<Self, Problem> {
        if namespace.status.ordered {
            return Ok(Self::None);
        }
        let read = |count, only_live| api.decode.latest_blocks(sender, namespace, count, only_live);
        let lists = match try_join(read(SHOWN, false), read(SHOWN_LIVE + 1, true)).await {
            Err(DecodeError::HiddenBlocks(_)) => return Ok(Self::Missing("Only admins see this namespace’s blocks.")),
            lists => unless_silent(lists)?,
        };
        Ok(match lists {
            None => Self::Missing("The allocators don’t answer."),
            Some((latest, live)) if !latest.is_empty() => {
                Self::Shown(Picture::new(latest, live, own, api.clock.unix_ms()))
            }
            _ if namespace.paused || !is_current => Self::Missing("No block is known."),
            _ if namespace.status.totals.granted == 0 => {
                Self::Missing("No node has a block yet. A node reserves one when it is first asked for an ID.")
            }
            _ => Self::Missing("No node holds a block, and no earlier one is on record."),
        })
    }

    /// Says which lanes belong to members, and how these members are.
    pub(super) fn mark_members(&mut self, overview: &Overview) {
        const NO_ANSWER: (&str, &str) = ("bad", "no answer");
        let Self::Shown(picture) = self else { return };
        let condition = &overview.condition;
        for member in overview.members() {
            let Some(lane) = picture.lanes.iter_mut().find(|lane| member.label.as_ref() == Some(&lane.node)) else {
                continue;
            };
            // The leader also lists a member as silent if it answers, but its log doesn't count.
            let answers = member.number.is_some_and(|number| {
                let is_sick = condition.stuck.contains(&number) || condition.recovering.contains(&number);
                is_sick && !condition.unreachable.contains(&number)
            });
            lane.member = member.number;
            lane.state = match member.state {
                MemberState::Leads if !overview.is_leader_silent() => Some(("good", "leader")),
                MemberState::Leads | MemberState::Silent { .. } | MemberState::Unreachable if !answers => {
                    Some(NO_ANSWER)
                }
                _ => None,
            };
            // This node does answer, so it only has the same label as that member.
            if lane.is_own && lane.state == Some(NO_ANSWER) {
                lane.member = None;
                lane.state = None;
            }
        }
        picture.lanes.sort_by_key(|lane| lane.member.unwrap_or(u64::MAX));
    }
}

impl Picture {
    fn new(latest: Vec<Block>, live: Vec<Block>, own: OwnNode<'_>, now_ms: u64) -> Self {
        let omits_live = live.len() > SHOWN_LIVE;
        let blocks = live.into_iter().take(SHOWN_LIVE).chain(latest).map(|block| (block.run.first(), block));
        let (mut placed, mut right, mut end) = (Vec::new(), 0, None);
        for (first, block) in blocks.collect::<BTreeMap<_, _>>() {
            let left = right + if end.is_some_and(|end| end != first) { GAP } else { 0 };
            (right, end) = (left + width(&block), Some(block.run.end()));
            placed.push((left, block));
        }
        let pieces: Vec<_> = placed.iter().map(|(left, block)| Piece::new(block, *left, right, now_ms)).collect();
        let mut held = BTreeMap::<&str, Vec<&Piece>>::new();
        for piece in &pieces {
            held.entry(&piece.node).or_default().push(piece);
        }
        let lanes = held.into_iter().map(|(node, pieces)| Lane::new(node, own, &pieces)).collect();
        Self { pieces, lanes, omits_live }
    }
}

/// A block's width grows with the digits of its size, so that 1,000 IDs are visible beside a billion.
fn width(block: &Block) -> u32 {
    3 + block.run.count().ilog10()
}

impl Piece {
    fn new(block: &Block, left: u32, lane_width: u32, now_ms: u64) -> Self {
        let (Block { grant, run }, mark) = (block, Mark::of(block));
        let percent = |units| 100.0 * f64::from(units) / f64::from(lane_width);
        // Very old records have no time.
        let age_ms = (grant.granted_at_ms > 0).then(|| now_ms.saturating_sub(grant.granted_at_ms));
        Self {
            node: if grant.label.is_empty() { "A node that is gone".to_owned() } else { grant.label.clone() },
            holder: grant.holder,
            first: number(run.first()),
            last: number(run.end() - run.step()),
            count: number(run.count()),
            mark,
            used: block.used().filter(|_| mark == Mark::Returned).map(number),
            age: age_ms.map(Duration::from_millis).map(span),
            x: percent(left),
            // A slit keeps neighbours apart.
            width: percent(width(block)) - percent(1).min(0.6),
        }
    }
}

impl Lane {
    fn new(node: &str, own: OwnNode<'_>, pieces: &[&Piece]) -> Self {
        let (is_own, latest) = (own.name == node, pieces.last().map(|piece| piece.holder));
        let (live, orphans): (Vec<&Piece>, Vec<_>) =
            pieces.iter().filter(|piece| piece.mark == Mark::Live).partition(|piece| Some(piece.holder) == latest);
        let range = |piece: &Piece| format!("{}–{}", piece.first, piece.last);
        // A node that has restarted or crashed no longer has its live blocks, and only the node itself knows that. Of
        // several blocks, it may have used up all but the last.
        let mut holds = match &live[..] {
            [] => String::new(),
            _ if is_own && !own.has_ids => "has none of these IDs left".to_owned(),
            [only] if is_own => format!("holds {}", range(only)),
            [only] => format!("has received {}", range(only)),
            [one, other] => format!("has received {} and {}", range(one), range(other)),
            [earlier @ .., last] => format!("has received {} and {} earlier blocks", range(last), earlier.len()),
        };
        if !orphans.is_empty() {
            holds += " (its earlier live blocks are from before a restart)";
        }
        Self { node: node.to_owned(), is_own, member: None, state: None, holds }
    }
}

#[cfg(test)]
mod tests {
    use stint_idgen::IdRange;
    use stint_idgen::allocator::{GrantId, GrantRecord};
    use stint_model::ids::ports::id_source::IdRun;

    use super::*;

    fn block(label: &str, first: u64, count: u64, fate: GrantFate) -> Block {
        let (range, label) = (IdRange::new(first, first + count).unwrap(), label.to_owned());
        let grant = GrantRecord { grant: GrantId(first), range, holder: HolderId(1), label, granted_at_ms: 0, fate };
        Block { grant, run: IdRun::new(first, count, 1) }
    }

    #[test]
    fn an_old_block_of_a_thousand_is_visible_beside_blocks_of_a_billion() {
        let latest = (1..=20).rev().map(|at| block("busy", at * 1_000_000_000, 1_000_000_000, GrantFate::Lost));
        let picture =
            Picture::new(latest.collect(), vec![block("quiet", 1, 1_000, GrantFate::Live)], OwnNode::default(), 0);
        let [small, large, .., last] = &picture.pieces[..] else { panic!("too few pieces") };
        assert!(small.width > 2.0 && small.width < large.width && last.x + last.width <= 100.0);
        assert!(picture.pieces.windows(2).all(|pair| pair[0].x + pair[0].width < pair[1].x));
        assert_eq!(picture.lanes[1].holds, "has received 1–1,000");
    }

    #[test]
    fn after_a_crash_a_node_does_not_hold_its_old_blocks() {
        let (old, mut new) = (block("a", 1, 10, GrantFate::Live), block("a", 11, 10, GrantFate::Live));
        new.grant.holder = HolderId(2);
        let holds =
            |blocks, has_ids| Picture::new(blocks, Vec::new(), OwnNode { name: "a", has_ids }, 0).lanes.remove(0).holds;
        assert_eq!(holds(vec![old.clone()], false), "has none of these IDs left");
        assert!(holds(vec![new, old], true).starts_with("holds 11–20 (its earlier"));
    }

    #[test]
    fn each_block_has_one_mark() {
        let returned = |used_to| GrantFate::Returned { used_to };
        let live = block("a", 1, 10, GrantFate::Live);
        let ended =
            [block("", 31, 10, GrantFate::Lost), block("b", 21, 10, returned(24)), block("a", 11, 10, returned(21))];
        let picture = Picture::new(
            ended.into_iter().chain([live.clone()]).collect(),
            vec![live],
            OwnNode { name: "b", has_ids: true },
            0,
        );
        assert_eq!(picture.pieces.iter().map(|piece| piece.mark).collect::<Vec<_>>(), Mark::ALL);
        assert_eq!(picture.pieces[2].used.as_deref(), Some("3"));
        let lanes: Vec<_> = picture.lanes.iter().map(|lane| (&*lane.node, lane.is_own)).collect();
        assert_eq!(lanes, [("A node that is gone", false), ("a", false), ("b", true)]);
    }
}
