//! The kind of a namespace in requests and responses.

use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{PeriodUnit, Periodic, Shape};
use stint_service::ids::namespaces::Kind;
use utoipa::ToSchema;

/// What the IDs of a namespace look like:
/// - `counter`: 1, 2, 3, and so on
/// - `periodic`: the day, month or year, followed by a counter that starts again, such as 202612290042
/// - `scrambled`: a fixed number of digits in no visible order, such as 730114
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum NamespaceKind {
    /// 1, 2, 3, and so on.
    #[default]
    Counter,
    /// The period, followed by a counter that starts again.
    Periodic,
    /// A fixed number of digits, in no visible order.
    Scrambled,
}

/// When the counter of a periodic namespace starts again. Its IDs begin like 20261229, 202612 or 2026.
#[derive(Clone, Copy, Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum PeriodLength {
    /// Each day.
    Day,
    /// Each month.
    Month,
    /// Each year.
    Year,
}

/// The kind of a namespace, and its settings.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
pub(crate) struct KindBody {
    /// What its IDs look like.
    kind: NamespaceKind,
    /// The digits of a scrambled ID, or of the counter in a periodic one.
    #[serde(skip_serializing_if = "Option::is_none")]
    digits: Option<u8>,
    /// For a periodic namespace: when its counter starts again.
    #[serde(skip_serializing_if = "Option::is_none")]
    period: Option<PeriodLength>,
    /// For a periodic namespace: the time zone in which its periods begin.
    #[serde(skip_serializing_if = "Option::is_none")]
    time_zone: Option<String>,
}

impl From<NamespaceKind> for Kind {
    fn from(kind: NamespaceKind) -> Self {
        match kind {
            NamespaceKind::Counter => Self::Counter,
            NamespaceKind::Periodic => Self::Periodic,
            NamespaceKind::Scrambled => Self::Scrambled,
        }
    }
}

impl From<PeriodLength> for PeriodUnit {
    fn from(length: PeriodLength) -> Self {
        match length {
            PeriodLength::Day => Self::Day,
            PeriodLength::Month => Self::Month,
            PeriodLength::Year => Self::Year,
        }
    }
}

impl From<Shape> for KindBody {
    fn from(shape: Shape) -> Self {
        match shape {
            Shape::Scrambled { digits } => {
                Self { kind: NamespaceKind::Scrambled, digits: Some(digits), ..Self::default() }
            }
            Shape::Periodic(Periodic { unit, time_zone, digits }) => {
                let period = Some(match unit {
                    PeriodUnit::Day => PeriodLength::Day,
                    PeriodUnit::Month => PeriodLength::Month,
                    PeriodUnit::Year => PeriodLength::Year,
                });
                Self { kind: NamespaceKind::Periodic, digits: Some(digits), period, time_zone: Some(time_zone) }
            }
        }
    }
}
