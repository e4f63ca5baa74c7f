//! A namespace's position, accounts and settings, in plain words.
//!
//! The floor is never called "the next ID": nodes and the leader's window still issue IDs below it.

use stint_api::format::number;
use stint_idgen::allocator::{NamespaceTotals, Shape};
use stint_model::ports::coordination::{NamespaceReport, WindowStatus};
use stint_service::ids::decode::hides_counters;
use stint_service::ids::namespaces::{INT53_LIMIT, Order, Rest};

use super::kinds;

pub(super) struct Facts {
    /// What the IDs are like.
    pub(super) about: &'static str,
    pub(super) is_paused: bool,
    pub(super) is_used_up: bool,
    /// If only the current period is used up: when the next one begins.
    pub(super) restart: Option<&'static str>,
    /// How far the namespace has got.
    pub(super) position: String,
    /// Whether an ordered namespace has a window, and what is in it.
    pub(super) window: Option<String>,
    /// The name, the meaning and the number of IDs of each account.
    pub(super) accounts: Vec<(&'static str, &'static str, String)>,
    pub(super) settings: Vec<(&'static str, String)>,
}

impl Facts {
    /// `is_current` says whether the leader answers. Otherwise, `namespace` may lack the latest grants.
    pub(super) fn new(namespace: &NamespaceReport, is_current: bool, now_ms: u64) -> Self {
        let (rest, status) = (Rest::of(namespace, now_ms), &namespace.status);
        let in_window = namespace.window.and_then(|window| status.spec.id(window.next?));
        let floor = kinds::id_text(namespace.shape.as_ref(), rest.floor);
        let position = match (status.ordered, hides_counters(namespace)) {
            // An operator who resumed at the backup's position would repeat IDs.
            _ if namespace.paused => "It is unknown which IDs were issued after the backup.".to_owned(),
            _ if !is_current => "Without a leader, it is unknown how far the IDs have got.".to_owned(),
            (true, _) if status.totals.granted == 0 => format!("No ID was issued yet. They begin at {floor} or above."),
            (true, _) => format!("All IDs so far are below {}.", in_window.map_or(floor, number)),
            (false, _) if rest.left == 0 || namespace.retired => "Nodes get no more blocks.".to_owned(),
            (false, true) => format!("New blocks begin at the counter {floor}."),
            (false, false) => format!("New blocks begin at {floor}."),
        };
        Self {
            about: about(namespace),
            is_paused: namespace.paused,
            is_used_up: rest.left == 0,
            restart: namespace.shape.as_ref().filter(|_| status.left() > 0).and_then(kinds::restart),
            position,
            window: (status.ordered && is_current && !namespace.paused).then(|| window(namespace, rest.floor)),
            accounts: accounts(namespace, (is_current && !namespace.paused).then_some(rest.left)),
            settings: settings(namespace),
        }
    }
}

fn about(namespace: &NamespaceReport) -> &'static str {
    match (&namespace.shape, Order::of(namespace)) {
        _ if namespace.status.name.is_links() => "Nodes turn these counters into the codes of short links.",
        (Some(Shape::Scrambled { .. }), _) => "Nodes scramble these counters, so the IDs reveal no count or order.",
        (Some(Shape::Periodic(_)), _) => "Each ID is the date and a counter, which rises in the order of the requests.",
        (None, Order::None) => "Each node issues IDs from blocks of its own. They are unique, but not in order.",
        (None, Order::Ordered) => "IDs rise in the order of the requests, on all nodes.",
        (None, Order::Compact) => "IDs rise in the order of the requests, and don’t jump after a restart.",
    }
}

fn window(namespace: &NamespaceReport, floor: u64) -> String {
    match namespace.window {
        None => "Whether it has a window is unknown, because the leader doesn’t answer or needs an upgrade.".to_owned(),
        Some(WindowStatus { largest: 0, .. }) => "There is no window: each request waits for a commit.".to_owned(),
        Some(WindowStatus { largest, next, .. }) => format!(
            "The leader has a window of up to {} IDs, which it commits in advance. IDs in the window now: {}. A new \
             leader would continue at {}.",
            number(largest),
            number(next.map_or(0, |next| namespace.status.floor.saturating_sub(next))),
            number(floor)
        ),
    }
}

/// `left` is `None` if more IDs may have been granted than the report knows.
fn accounts(namespace: &NamespaceReport, left: Option<u64>) -> Vec<(&'static str, &'static str, String)> {
    let NamespaceTotals { granted, live, used, returned, lost } = namespace.status.totals;
    let granted = if left.is_some() { number(granted) } else { format!("at least {}", number(granted)) };
    let mut accounts = if namespace.status.ordered {
        let has_no_window = namespace.window.is_some_and(|window| window.largest == 0);
        let meaning = if has_no_window { "committed for requests" } else { "committed for requests and windows" };
        vec![("Granted", meaning, granted)]
    } else {
        vec![
            ("Live", "in blocks without a report yet, issued or not", number(live)),
            ("Used", "reported as issued", number(used)),
            ("Returned", "unused, and never issued", number(returned)),
            ("Lost", "never reported, after a crash or restore", number(lost)),
            ("Granted", "all four together", granted),
        ]
    };
    let period = namespace.shape.as_ref().and_then(kinds::current_period);
    accounts.push((
        "Left",
        period.unwrap_or("can still be granted"),
        left.map_or_else(|| "Unknown".to_owned(), kinds::ids_left),
    ));
    accounts
}

fn settings(namespace: &NamespaceReport) -> Vec<(&'static str, String)> {
    let (spec, shape) = (&namespace.status.spec, namespace.shape.as_ref());
    let mut settings = vec![("Kind", kinds::describe(shape, Order::of(namespace)))];
    settings.extend(namespace.pattern.as_ref().map(|prefix| ("Pattern", format!("{prefix}*"))));
    settings.extend(shape.and_then(Shape::periodic).map(|it| ("Counter", format!("{} digits", it.digits))));
    if shape.is_none() && !namespace.status.name.is_links() {
        settings.extend(spec.id(spec.start).map(|first| ("Lowest ID", number(first))));
        let fits = if spec.limit <= INT53_LIMIT { ", which JavaScript can represent" } else { "" };
        settings.push(("No ID above", format!("{}{fits}", number(spec.limit - 1))));
    }
    if spec.stride > 1 {
        settings.push(("Step", format!("{}, with the remainder {}", number(spec.stride), number(spec.remainder()))));
    }
    if !namespace.status.ordered {
        settings.push(("Largest block", number(spec.max_block)));
    }
    settings
        .push(("Limit", spec.quota.map_or_else(|| "none".to_owned(), |quota| format!("{} in total", number(quota)))));
    settings
}
