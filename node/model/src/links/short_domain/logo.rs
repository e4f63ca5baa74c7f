//! The logo of a short domain. Its content decides its media type, so nothing but an image is ever served as one.

use std::fmt;
use std::sync::Arc;

use sha2::{Digest as _, Sha256};

/// The largest logo, in bytes. Every node keeps all logos in memory.
pub const MAX_LOGO_BYTES: usize = 64 << 10;

/// An image. Clones share it.
#[derive(Clone, PartialEq, Eq)]
pub struct Logo {
    media_type: &'static str,
    image: Arc<[u8]>,
    fingerprint: u64,
}

/// Why a file can't be a logo.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogoError {
    #[error("use an image of at most {} KiB", MAX_LOGO_BYTES >> 10)]
    TooLarge,
    #[error("use an SVG, PNG, JPEG, WebP or GIF image")]
    UnknownKind,
}

impl Logo {
    /// Checks an image.
    pub fn new(image: &[u8]) -> Result<Self, LogoError> {
        if image.len() > MAX_LOGO_BYTES {
            return Err(LogoError::TooLarge);
        }
        let media_type = match image {
            [0x89, b'P', b'N', b'G', ..] => "image/png",
            [0xff, 0xd8, 0xff, ..] => "image/jpeg",
            [b'G', b'I', b'F', b'8', ..] => "image/gif",
            [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => "image/webp",
            _ if is_svg(&String::from_utf8_lossy(image)) => "image/svg+xml",
            _ => return Err(LogoError::UnknownKind),
        };
        let fingerprint = Sha256::digest(image).iter().take(8).fold(0, |sum, byte| (sum << 8) | u64::from(*byte));
        Ok(Self { media_type, image: image.into(), fingerprint })
    }

    pub const fn media_type(&self) -> &'static str {
        self.media_type
    }

    pub const fn image(&self) -> &Arc<[u8]> {
        &self.image
    }

    /// A number that changes with the image.
    pub const fn fingerprint(&self) -> u64 {
        self.fingerprint
    }
}

/// Whether the first element is `svg`. A declaration, comments and a document type can stand before it.
fn is_svg(text: &str) -> bool {
    let mut tags = text.split('<').skip(1);
    tags.find(|tag| !tag.starts_with(['?', '!'])).is_some_and(|tag| tag.starts_with("svg"))
}

impl fmt::Debug for Logo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes of {}", self.image.len(), self.media_type)
    }
}
