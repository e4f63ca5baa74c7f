//! The HTTP status of a redirect, for one link or as the setting for all.

use serde::{Deserialize, Serialize};

/// 301, 302, 307 or 308.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "i64", into = "i64")]
pub struct RedirectStatus(u16);

#[derive(Debug, thiserror::Error)]
#[error("{0} is not one of 301, 302, 307 and 308")]
pub struct BadRedirectStatus(i64);

impl RedirectStatus {
    pub const fn get(self) -> u16 {
        self.0
    }
}

impl TryFrom<i64> for RedirectStatus {
    type Error = BadRedirectStatus;

    fn try_from(status: i64) -> Result<Self, BadRedirectStatus> {
        match u16::try_from(status) {
            Ok(status @ (301 | 302 | 307 | 308)) => Ok(Self(status)),
            _ => Err(BadRedirectStatus(status)),
        }
    }
}

impl From<RedirectStatus> for i64 {
    fn from(status: RedirectStatus) -> Self {
        Self::from(status.0)
    }
}
