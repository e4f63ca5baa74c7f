//! A link's social preview as JSON.

use serde::{Deserialize, Serialize};
use stint_model::links::redirect::social::{SocialChange, SocialPreview};
use utoipa::ToSchema;

use crate::http::error::Problem;
use crate::http::extract::{double_option, parse_optional};

/// The link's preview in chats and social networks. In a change, a field that you leave out stays, and null removes it.
#[derive(Debug, Default, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SocialBody {
    /// The headline, at most 300 characters. By default, the preview shows the short URL.
    #[serde(default, deserialize_with = "double_option", skip_serializing_if = "Option::is_none")]
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300)]
    pub title: Option<Option<String>>,
    /// The text below the headline, at most 1,000 characters.
    #[serde(default, deserialize_with = "double_option", skip_serializing_if = "Option::is_none")]
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 1000)]
    pub description: Option<Option<String>>,
    /// The `https` or `http` URL of an image, at most 2,048 bytes. Stint never loads the image.
    #[serde(default, deserialize_with = "double_option", skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 2048, example = "https://example.com/sale.png")]
    pub image: Option<Option<String>>,
}

impl SocialBody {
    /// `None` if the link has no preview.
    pub(super) fn new(preview: &SocialPreview) -> Option<Self> {
        let [title, description, image] = preview.texts().map(|text| text.map(|text| Some(text.to_owned())));
        (!preview.is_empty()).then_some(Self { title, description, image })
    }

    pub(super) fn validate(self) -> Result<SocialChange, Problem> {
        Ok(SocialChange {
            title: self.title.map(|given| parse_optional("social.title", given)).transpose()?,
            description: self.description.map(|given| parse_optional("social.description", given)).transpose()?,
            image: self.image.map(|given| parse_optional("social.image", given)).transpose()?,
        })
    }
}
