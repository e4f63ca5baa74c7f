//! The special namespaces of every run: periodic (date and counter), scrambled (random-looking IDs), compact (IDs that
//! stay small), two ordered ones, and the pattern `tenant.*`, whose namespaces have a stride and are created at their
//! first use.

use std::ops::Range;

use stint_idgen::allocator::{
    Command, Creation, NamespaceName, NamespaceSpec, PatternAction, PeriodUnit, Periodic, Shape,
};
use stint_idgen::scramble::ScrambleKey;

use crate::plan::Plan;
use crate::random::Random;

pub(crate) const PERIODIC: &str = "periodic";
pub(crate) const SCRAMBLED: &str = "scrambled";
pub(crate) const COMPACT: &str = "compact";
/// The leader may issue the IDs of these from its windows.
pub(crate) const ORDERED: [&str; 2] = ["ordered-1", "ordered-2"];
/// Namespaces with this prefix are created at their first use.
pub(crate) const TENANTS: &str = "tenant.";
/// Nodes issue few IDs of this namespace, so their blocks last long.
pub(crate) const QUIET: &str = "quiet";
/// Namespaces with this prefix get seeds, and issue no IDs, except the one in [`ENDING`].
pub(crate) const SEEDED: &str = "seeded.";
/// The operator retires these, reinstates them, and lowers their `max`. The second is created by its pattern.
pub(crate) const ENDING: [&str; 2] = ["ending-ordered", "seeded.ending"];
/// The kinds of namespaces from which a node draws IDs, round-robin.
pub(crate) const ALL: [&str; 4] = [PERIODIC, COMPACT, SCRAMBLED, TENANTS];

/// The ranges of periodic IDs for the two days of a run.
pub(crate) const DAYS: [Range<u64>; 2] =
    [20_251_231_000_001..20_251_232_000_000, 20_260_101_000_001..20_260_102_000_000];
/// The range of the scrambled (random-looking) IDs. Fifteen digits leave room for the IDs that all restores skip.
pub(crate) const SCRAMBLED_IDS: Range<u64> = 100_000_000_000_000..1_000_000_000_000_000;
pub(crate) const TENANT_IDS: Range<u64> = 1_000..1 << 50;
pub(crate) const TENANT_STRIDE: u64 = 3;
pub(crate) const TENANT_OFFSET: u64 = 2;

/// The maximum number of namespaces named `tenant.*`.
const MAX_TENANTS: u32 = 8;

pub(crate) fn name(text: &str) -> NamespaceName {
    text.parse().expect("the name is plain")
}

/// The commands that create these namespaces and the pattern.
pub(crate) fn create(plan: &Plan, random: &mut Random) -> [Command; 8] {
    let key = ScrambleKey::from_bytes(u128::from(random.next()).to_le_bytes());
    // No window is larger than this. A former leader must have IDs left in it.
    let max_block = if plan.has_rival_leaders { 1_000 } else { random.between(5..=60) };
    let shaped = |text: &str, shape, key| Command::CreateShapedNamespace {
        name: name(text),
        shape,
        key,
        quota: None,
        max_block,
    };
    let daily = Periodic { unit: PeriodUnit::Day, time_zone: "UTC".to_owned(), digits: 6 };
    let spec = NamespaceSpec::contiguous(TENANT_IDS.start, TENANT_IDS.end, max_block);
    let strided = NamespaceSpec { stride: TENANT_STRIDE, offset: TENANT_OFFSET, ..spec };
    let action = PatternAction::Create { spec: strided, ordered: random.chance(30), max_namespaces: MAX_TENANTS };
    [
        shaped(PERIODIC, Shape::Periodic(daily), None),
        shaped(SCRAMBLED, Shape::Scrambled { digits: 15 }, Some(key)),
        Creation::CompactCounter { name: name(COMPACT), spec }.into(),
        Command::CreateOrderedNamespace { name: name(ORDERED[0]), spec },
        Command::CreateOrderedNamespace { name: name(ORDERED[1]), spec },
        Command::CreateNamespace { name: name(QUIET), spec },
        Command::Pattern { prefix: name(TENANTS), action },
        Command::Pattern {
            prefix: name(SEEDED),
            action: PatternAction::Create { spec, ordered: false, max_namespaces: 999 },
        },
    ]
}

/// A namespace of this kind. The namespaces `tenant.*` come into use one by one, so that backups lack some.
pub(crate) fn pick(kind: &str, random: &mut Random) -> NamespaceName {
    if kind != TENANTS {
        return name(kind);
    }
    let seconds = turmoil::sim_elapsed().expect("only simulated hosts draw IDs").as_secs();
    name(&format!("{TENANTS}{}", (seconds / 2 + random.between(0..=1)) % u64::from(MAX_TENANTS)))
}
