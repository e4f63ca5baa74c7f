//! A warning for operators, which the log shows as one line and the diagnosis as a problem with its remedy.

use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Warning {
    pub problem: String,
    pub remedy: String,
    /// Whether the problem makes something fail, so that the diagnosis must not say that everything works.
    pub is_urgent: bool,
}

impl Warning {
    pub fn new(problem: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { problem: problem.into(), remedy: remedy.into(), is_urgent: false }
    }

    /// A warning about a problem that makes something fail.
    pub fn urgent(problem: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { is_urgent: true, ..Self::new(problem, remedy) }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.problem, self.remedy)
    }
}
