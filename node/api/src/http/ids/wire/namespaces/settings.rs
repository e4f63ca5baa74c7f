//! The settings that a request for a namespace and a request for a pattern have in common.

/// Declares a request with its own fields and these settings. `#[serde(flatten)]` can't do that, because it doesn't
/// refuse unknown fields.
macro_rules! request_with_settings {
    ($(#[$about:meta])* struct $name:ident { $($own:tt)* }) => {
        $(#[$about])*
        #[derive(Debug, serde::Deserialize, utoipa::ToSchema)]
        #[serde(deny_unknown_fields)]
        pub(crate) struct $name {
            $($own)*
            /// The first ID, before `offset` is added. The default is 1.
            #[schema(example = json!(null))]
            start: Option<u64>,
            /// The distance between neighbouring IDs. Separate clusters can share a namespace if all use the same stride.
            /// The default is 1.
            #[schema(minimum = 1, example = json!(null))]
            stride: Option<u64>,
            /// What remains of each ID when it is divided by `stride`. Clusters with different remainders share no ID, whatever
            /// their `start`.
            #[schema(example = json!(null))]
            remainder: Option<u64>,
            /// Instead of `remainder`: what is added to `start`, from 0 to `stride` - 1. Different offsets keep clusters apart
            /// only if all have the same `start`.
            #[schema(example = json!(null))]
            offset: Option<u64>,
            /// How many IDs nodes can receive of the namespace. Null means no limit.
            #[schema(minimum = 1)]
            quota: Option<u64>,
            /// Whether all IDs stay below 2^53, so that JavaScript can represent them exactly.
            #[serde(default)]
            int53: bool,
            /// The highest ID, such as 2147483647 for an `INT` column.
            #[schema(example = json!(null))]
            max: Option<u64>,
            /// The most IDs that a node reserves at once. A node that stops loses up to two such blocks.
            #[schema(minimum = 1, maximum = 1_073_741_824, example = json!(null))]
            max_block: Option<u64>,
            /// Whether IDs rise in the order of the requests, on all nodes. Each request then waits for the allocators, and
            /// fails while they are down.
            #[serde(default)]
            ordered: bool,
            /// For numbers that people read: IDs are ordered, and only a lost answer or a failover leaves a gap. A restore pauses
            /// the namespace, and a rollback of the allocators' disks that nobody reports repeats IDs.
            #[serde(default)]
            compact: bool,
            /// After a restore, a new namespace or pattern without room to skip IDs begins paused, because it may have issued
            /// some before. Set this if you know that it never existed. Don't set it in a script that runs again after a
            /// restore.
            #[serde(default)]
            never_existed: bool,
        }

        impl $name {
            /// The settings of a counter.
            fn settings(&self) -> NamespaceSettings {
                NamespaceSettings {
                    start: self.start,
                    stride: self.stride,
                    remainder: self.remainder,
                    offset: self.offset,
                    quota: self.quota,
                    int53: self.int53,
                    max: self.max,
                    max_block: self.max_block,
                    ordered: self.ordered,
                    compact: self.compact,
                    never_existed: self.never_existed,
                    ..NamespaceSettings::default()
                }
            }
        }
    };
}
pub(crate) use request_with_settings;
