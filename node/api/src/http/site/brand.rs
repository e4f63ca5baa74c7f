//! The name and look of the pages, and the files that they load.

use std::sync::Arc;

use bytes::Bytes;
use sha2::{Digest, Sha256};
use stint_model::links::short_domain::{Logo, ShortDomain};
use stint_model::values::color::DarkColor;

const CSS: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";
const SVG: &str = "image/svg+xml";

/// The files in `node/api/static`: their names, media types and contents.
const FILES: [(&str, &str, &str); 8] = [
    ("icon.svg", SVG, include_str!("../../../static/icon.svg")),
    ("link-form.js", SCRIPT, include_str!("../../../static/link-form.js")),
    ("neutral.css", CSS, include_str!("../../../static/neutral.css")),
    ("neutral.svg", SVG, include_str!("../../../static/neutral.svg")),
    ("sign-in.js", SCRIPT, include_str!("../../../static/sign-in.js")),
    ("stint.css", CSS, include_str!("../../../static/stint.css")),
    ("stint.js", SCRIPT, include_str!("../../../static/stint.js")),
    ("times.js", SCRIPT, include_str!("../../../static/times.js")),
];

/// The name and look of the pages.
#[derive(Debug)]
pub struct Brand {
    pub name: String,
    /// A hash of all static files. Pages append it to the files' URLs, so that browsers can cache the files.
    pub version: String,
    /// The site's colour, if it has one that suits QR codes.
    pub color: Option<DarkColor>,
    /// Whether the pages have neither Stint's colour and mark, nor those of the first domain.
    pub(crate) is_neutral: bool,
    files: Vec<StaticFile>,
}

/// A file that pages load.
#[derive(Clone, Debug)]
pub(crate) struct StaticFile {
    name: &'static str,
    pub(crate) media_type: &'static str,
    pub(crate) content: Bytes,
}

impl Brand {
    /// The look of a site with this name. Its colour is any CSS colour, and its logo an image with its media type.
    pub fn new(name: String, color: Option<&str>, logo: Option<(&'static str, Vec<u8>)>) -> Self {
        let built_in =
            FILES.into_iter().map(|(name, media_type, text)| (name, media_type, Bytes::from_static(text.as_bytes())));
        let style = color.map(|color| ("brand.css", CSS, Bytes::from(format!(":root {{ --brand: {color}; }}\n"))));
        let logo = logo.map(|(media_type, image)| ("logo", media_type, Bytes::from(image)));
        let files = built_in.chain(style).chain(logo);
        let files: Vec<_> = files.map(|(name, media_type, content)| StaticFile { name, media_type, content }).collect();
        let hash = files.iter().fold(Sha256::new(), |hash, file| hash.chain_update(&file.content));
        Self {
            name,
            version: hex::encode(&hash.finalize()[..8]),
            color: color.and_then(|it| it.parse().ok()),
            is_neutral: false,
            files,
        }
    }

    /// The brand of a further short domain: the domain's own name and logo, in black and white.
    pub(crate) fn on(&self, domain: &ShortDomain) -> Self {
        let logo = domain.logo.as_ref();
        let version = format!("{}-{:x}", self.version, logo.map_or(0, Logo::fingerprint));
        let logo = logo.map(|logo| StaticFile {
            name: "logo",
            media_type: logo.media_type(),
            content: Bytes::from_owner(Arc::clone(logo.image())),
        });
        Self {
            name: domain.name(),
            version,
            color: None,
            is_neutral: true,
            files: self.files.iter().take(FILES.len()).cloned().chain(logo).collect(),
        }
    }

    pub(crate) fn file(&self, name: &str) -> Option<&StaticFile> {
        self.files.iter().find(|file| file.name == name)
    }

    pub fn has_file(&self, name: &str) -> bool {
        self.file(name).is_some()
    }
}
