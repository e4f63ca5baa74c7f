//! `/api/v1/links/{code}/qr`: a short URL as a QR code (ISO/IEC 18004), as an SVG or PNG image. It needs no API key.

mod drawing;

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use qrcode::EcLevel;
use serde::Deserialize;
use stint_model::values::color::DarkColor;
use utoipa::{IntoParams, ToSchema};

use self::drawing::{Drawing, DrawingError};
use crate::http::error::documented::{LinkProblems, ServerProblems, VisitorProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::visitors::SCAN_MARKER;
use crate::http::extract::{Name, OnDomain, Query};
use crate::http::limits::Sender;
use crate::http::links::routes::redirect::look_up;
use crate::http::links::visitor_limits::admit;
use crate::http::links::wire::parameters::{DEFAULT_MARGIN, MAX_MARGIN};
use crate::http::state::Api;

const DEFAULT_SIZE: u32 = 512;
const MIN_SIZE: u32 = 32;
const MAX_SIZE: u32 = 2048;
/// Caches must revalidate the image, because it changes when the link is renamed.
const REVALIDATE: HeaderValue = HeaderValue::from_static("no-cache");

/// The properties of the image.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct QrParams {
    /// The format of the image. The default is `svg`.
    #[param(inline)]
    format: Option<QrFormat>,
    /// The width and height in pixels, 32 to 2,048. The default is 512.
    #[param(minimum = 32, maximum = 2048)]
    size: Option<u32>,
    /// How much of the image can be covered or damaged: about 7 % (`low`), 15 % (`medium`), 25 % (`quartile`) or 30 %
    /// (`high`). The default is `medium`.
    #[param(inline)]
    level: Option<QrLevel>,
    /// The colour, as six hexadecimal digits. One that is too light for scanners is refused. The default is black.
    #[param(pattern = "^#?[0-9A-Fa-f]{6}$", example = "0b6e4f")]
    color: Option<String>,
    /// The white margin, in squares of the code: 0 to 16. The default is 4. With less, leave that much room around it.
    #[param(minimum = 0, maximum = 16)]
    margin: Option<u32>,
    /// Adds `?_qr` to the short URL, so that the statistics count its scans in the group `via`. The target never gets
    /// this marker. The default is `false`.
    count_scans: Option<bool>,
    /// Which of the link's names the short URL has: its `code`, which is the default, or one of its `former_codes`.
    name: Option<String>,
    /// Only declared so that `?domain=` isn't refused as unknown. The extractor [`Name`] reads the value.
    #[serde(rename = "domain")]
    #[param(ignore)]
    _domain: Option<String>,
}

/// The format of a QR code's image.
#[derive(Clone, Copy, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum QrFormat {
    /// A vector image, which can be printed at any size.
    Svg,
    /// An image in pixels.
    Png,
}

/// A QR code's error correction.
#[derive(Clone, Copy, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum QrLevel {
    /// About 7 %.
    Low,
    /// About 15 %.
    Medium,
    /// About 25 %.
    Quartile,
    /// About 30 %.
    High,
}

/// An image with one bit for each pixel.
#[derive(ToSchema)]
#[schema(value_type = String, format = Binary)]
#[expect(dead_code, reason = "it only describes a response in the OpenAPI document")]
struct Png(Vec<u8>);

/// Get a link as a QR code
///
/// An image of the short URL, with the margin that scanners need. This needs no API key, so that web pages can show the
/// image, and it doesn't count as a visit.
#[utoipa::path(
    get,
    path = "/api/v1/links/{code}/qr",
    tag = "Links",
    params(("code" = String, Path, description = "A code or alias"), OnDomain, QrParams),
    responses(
        (status = 200, description = "The image", content(
            (String = "image/svg+xml"),
            (inline(Png) = "image/png"),
        )),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        LinkProblems,
        VisitorProblems,
        ServerProblems,
    )
)]
pub(crate) async fn qr_code(
    State(api): State<Arc<Api>>,
    sender: Option<Extension<Sender>>,
    Name(code): Name,
    Query(params): Query<QrParams>,
) -> Result<Response, Problem> {
    admit(&api, sender).await?;
    let (size, (color, margin)) = (params.size()?, params.look()?);
    let link = look_up(&api, &code).await?;
    let shown_name = api.code(&link);
    let name = params.name.as_ref().unwrap_or(&shown_name);
    if *name != shown_name && !link.naming.former_codes.iter().any(|other| other.as_str() == name) {
        return Err(Problem::new(ProblemKind::InvalidQuery, "`name` must be one of the link's names"));
    }
    let short_url = api.encoded_short_url(link.domain(), name);
    let short_url = if params.count_scans == Some(true) { format!("{short_url}?{SCAN_MARKER}") } else { short_url };
    let draw = move || {
        let drawing = Drawing::of(&short_url, params.level.unwrap_or(QrLevel::Medium).into())?;
        let drawing = drawing.with(color, margin);
        Ok(match params.format.unwrap_or(QrFormat::Svg) {
            QrFormat::Svg => ("image/svg+xml", drawing.svg(size).into_bytes()),
            QrFormat::Png => ("image/png", drawing.png(size)?),
        })
    };
    let (content_type, image) = api.capacity.compute(draw).await?.map_err(refuse)?;
    let headers = [(header::CONTENT_TYPE, HeaderValue::from_static(content_type)), (header::CACHE_CONTROL, REVALIDATE)];
    Ok((headers, image).into_response())
}

impl QrParams {
    fn look(&self) -> Result<(DarkColor, u32), Problem> {
        let refused = |detail: String| Problem::new(ProblemKind::InvalidQuery, detail);
        let color =
            self.color.as_deref().map(str::parse::<DarkColor>).transpose().map_err(|it| refused(it.to_string()))?;
        match self.margin.unwrap_or(DEFAULT_MARGIN) {
            margin @ 0..=MAX_MARGIN => Ok((color.unwrap_or_default(), margin)),
            _ => Err(refused(format!("use a `margin` of 0 to {MAX_MARGIN}"))),
        }
    }

    fn size(&self) -> Result<u32, Problem> {
        match self.size.unwrap_or(DEFAULT_SIZE) {
            size @ MIN_SIZE..=MAX_SIZE => Ok(size),
            _ => Err(Problem::new(ProblemKind::InvalidQuery, format!("use a `size` of {MIN_SIZE} to {MAX_SIZE}"))),
        }
    }
}

impl From<QrLevel> for EcLevel {
    fn from(level: QrLevel) -> Self {
        match level {
            QrLevel::Low => Self::L,
            QrLevel::Medium => Self::M,
            QrLevel::Quartile => Self::Q,
            QrLevel::High => Self::H,
        }
    }
}

fn refuse(error: DrawingError) -> Problem {
    match error {
        DrawingError::TooSmall { least } => Problem::new(
            ProblemKind::InvalidQuery,
            format!("use a `size` of at least {least}; this QR code needs that many pixels"),
        ),
        error @ DrawingError::TooLong { .. } => {
            Problem::new(ProblemKind::InvalidQuery, "the short URL is too long for this `level`; use a lower one")
                .caused_by(error)
        }
        error @ DrawingError::Encode { .. } => {
            Problem::new(ProblemKind::Internal, "the image can't be created").caused_by(error)
        }
    }
}
