//! The findings of `stint doctor`, as metrics. The admin port needs no key, so the labels are fixed words of the
//! program, and never a name or an error message.

use std::collections::BTreeMap;

use super::Registry;

/// A kind of finding, and its section of the runbook.
pub type FindingLabels = (&'static str, &'static str);

/// The metrics of a node's findings.
#[derive(Debug)]
pub struct FindingMetrics {
    registry: Registry,
    /// The rank of each finding that has ever been reported. It is 0 once the finding has ended.
    ranks: BTreeMap<FindingLabels, u32>,
}

impl FindingMetrics {
    pub fn new(registry: &Registry) -> Self {
        registry.describe_gauge("stint_findings", "How many problems `stint doctor` finds on this node.");
        registry.describe_gauge(
            "stint_finding_rank",
            "The place of this kind of problem among the node's findings: 1 for the most important, and 0 after it has \
             ended. `section` is its section of the runbook. Nodes update this every 10 s.",
        );
        Self { registry: registry.clone(), ranks: BTreeMap::new() }
    }

    /// Replaces the findings. The most important comes first.
    pub fn set(&mut self, findings: impl IntoIterator<Item = FindingLabels>) {
        for rank in self.ranks.values_mut() {
            *rank = 0;
        }
        let mut count = 0;
        for finding in findings {
            count += 1;
            let rank = self.ranks.entry(finding).or_default();
            if *rank == 0 {
                *rank = count;
            }
        }
        for ((kind, section), rank) in &self.ranks {
            self.registry.gauge("stint_finding_rank", &[("kind", kind), ("section", section)]).set(*rank);
        }
        self.registry.gauge("stint_findings", &[]).set(count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_has_the_rank_of_its_first_finding_and_0_after_its_end() {
        let registry = Registry::new().unwrap();
        let mut metrics = FindingMetrics::new(&registry);
        metrics.set([("no-primary", "a")]);
        metrics.set([("replica-unused", "b"), ("replica-unused", "b"), ("redis-down", "c")]);
        let text = registry.render();
        for line in [
            r#"stint_finding_rank{kind="no-primary",section="a"} 0"#,
            r#"stint_finding_rank{kind="replica-unused",section="b"} 1"#,
            r#"stint_finding_rank{kind="redis-down",section="c"} 3"#,
            "stint_findings 3",
        ] {
            assert!(text.lines().any(|it| it == line), "{line}: {text}");
        }
    }
}
