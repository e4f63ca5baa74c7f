//! A link's own preview in chats and social networks. Stint only repeats these texts, and never loads the image.

use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::links::target_url::TargetUrl;
use crate::values::label;
use crate::values::label::{LabelError, MAX_TITLE_LENGTH};

/// The longest description of a social preview, in characters. Chat apps show 300 at most.
const MAX_DESCRIPTION_LENGTH: usize = 1000;
const MAX_IMAGE_URL_BYTES: usize = 2048;

/// The link has a preview of its own if any field is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SocialPreview {
    pub title: Option<SocialTitle>,
    pub description: Option<SocialDescription>,
    pub image: Option<ImageUrl>,
}

/// An outer `None` keeps the field, and an inner `None` removes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SocialChange {
    pub title: Option<Option<SocialTitle>>,
    pub description: Option<Option<SocialDescription>>,
    pub image: Option<Option<ImageUrl>>,
}

pub type SocialTitle = TextLine<MAX_TITLE_LENGTH>;
pub type SocialDescription = TextLine<MAX_DESCRIPTION_LENGTH>;

/// 1 to `MAX` characters, without control characters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TextLine<const MAX: usize>(Box<str>);

/// An `http` or `https` URL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageUrl(TargetUrl);

impl ImageUrl {
    pub const fn url(&self) -> &TargetUrl {
        &self.0
    }
}

#[derive(Debug, thiserror::Error)]
#[error(
    "use the image's public address: with https:// or http://, without a password, in at most {MAX_IMAGE_URL_BYTES} bytes"
)]
pub struct BadImageUrl;

impl SocialPreview {
    pub const NONE: Self = Self { title: None, description: None, image: None };

    pub const fn is_empty(&self) -> bool {
        self.title.is_none() && self.description.is_none() && self.image.is_none()
    }

    /// The title, the description and the image's address.
    pub fn texts(&self) -> [Option<&str>; 3] {
        [
            self.title.as_ref().map(|title| &*title.0),
            self.description.as_ref().map(|description| &*description.0),
            self.image.as_ref().map(|image| image.0.as_str()),
        ]
    }
}

impl SocialChange {
    pub const REMOVE_ALL: Self = Self { title: Some(None), description: Some(None), image: Some(None) };

    pub fn applied_to(self, old: SocialPreview) -> SocialPreview {
        SocialPreview {
            title: self.title.unwrap_or(old.title),
            description: self.description.unwrap_or(old.description),
            image: self.image.unwrap_or(old.image),
        }
    }
}

impl<const MAX: usize> FromStr for TextLine<MAX> {
    type Err = LabelError;

    fn from_str(text: &str) -> Result<Self, LabelError> {
        label::check(text, MAX).map(|()| Self(text.into()))
    }
}

impl FromStr for ImageUrl {
    type Err = BadImageUrl;

    fn from_str(text: &str) -> Result<Self, BadImageUrl> {
        // A target may lack its scheme, but the file name `logo.png` must not become the host `logo.png`.
        let (scheme, rest) = text.trim().split_once("://").ok_or(BadImageUrl)?;
        let is_http = ["http", "https"].iter().any(|known| scheme.eq_ignore_ascii_case(known));
        let has_credentials = rest.split(['/', '?', '#']).next().is_some_and(|authority| authority.contains('@'));
        let url = text
            .parse::<TargetUrl>()
            .ok()
            .filter(|url| is_http && !has_credentials && url.as_str().len() <= MAX_IMAGE_URL_BYTES);
        url.map(Self).ok_or(BadImageUrl)
    }
}
