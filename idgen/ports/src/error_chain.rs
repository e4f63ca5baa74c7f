//! Formats an error with its causes for the log. (The text of an error doesn't include its source.)

use std::error::Error;
use std::fmt;

/// Displays an error with all its causes, for a log line: `a: b: c`.
#[derive(Debug, Clone, Copy)]
pub struct Chain<'a>(pub &'a dyn Error);

impl fmt::Display for Chain<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (mut shown, mut cause) = (self.0.to_string(), self.0.source());
        f.write_str(&shown)?;
        while let Some(error) = cause {
            let text = error.to_string();
            // Some libraries end an error's text with its source's text, which shouldn't appear twice.
            if !shown.ends_with(&text) {
                write!(f, ": {text}")?;
            }
            (shown, cause) = (text, error.source());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coordination::CoordinationError;

    #[derive(Debug, thiserror::Error)]
    #[error("the driver failed: {0}")]
    struct Driver(#[source] CoordinationError);

    #[test]
    fn every_cause_is_named_once() {
        let error = CoordinationError::Unavailable { source: std::io::Error::other("disk full").into() };
        assert_eq!(Chain(&error).to_string(), "the allocator is not available: disk full");
        assert_eq!(Chain(&Driver(error)).to_string(), "the driver failed: the allocator is not available: disk full");
    }
}
