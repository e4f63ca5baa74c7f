//! The name, colour, logo and languages of the pages, from the configuration.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, anyhow, bail};
use stint_api::http::site::brand::Brand;
use stint_api::http::site::language::Languages;
use stint_config::{Color, PagesConfig};

use crate::app::WrongSetting;

/// Reads the logo, if there is one.
pub(super) fn brand(pages: &PagesConfig) -> anyhow::Result<Arc<Brand>> {
    let name = pages.name.clone().unwrap_or_else(|| "Stint".to_owned());
    let logo =
        pages.logo.as_ref().map(|file| read_logo(Path::new(file)).context("the logo (pages.logo)")).transpose()?;
    Ok(Arc::new(Brand::new(name, pages.color.as_ref().map(Color::as_str), logo)))
}

pub(super) fn languages(pages: &PagesConfig) -> anyhow::Result<Arc<Languages>> {
    let languages = Languages::new(&pages.languages).context("the languages (pages.languages)");
    Ok(Arc::new(languages.map_err(WrongSetting)?))
}

fn read_logo(file: &Path) -> anyhow::Result<(&'static str, Vec<u8>)> {
    let ending = file.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let media_type = match ending.as_str() {
        "svg" => "image/svg+xml",
        "png" => "image/png",
        "jpg" | "jpeg" => "image/jpeg",
        "webp" => "image/webp",
        "gif" => "image/gif",
        _ => bail!(WrongSetting(anyhow!("{} is not an SVG, PNG, JPEG, WebP or GIF file", file.display()))),
    };
    let image = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    Ok((media_type, image))
}
