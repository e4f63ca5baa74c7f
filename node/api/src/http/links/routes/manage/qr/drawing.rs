//! Draws a QR code as an image, in the middle of a white quiet zone.

use std::fmt::Write;

use png::{BitDepth, ColorType, Compression, EncodingError};
use qrcode::types::QrError;
use qrcode::{Color, EcLevel, QrCode};
use stint_model::values::color::DarkColor;

use super::DEFAULT_MARGIN;

/// A QR code that can be drawn as an image.
#[derive(Debug)]
pub(super) struct Drawing {
    /// The QR code's width in modules (its small squares), without the white margin.
    width: u32,
    /// Whether each module is dark, row by row.
    modules: Vec<bool>,
    color: DarkColor,
    /// The quiet zone on each side, in modules.
    margin: u32,
}

/// Why no image can be drawn.
#[derive(Debug, thiserror::Error)]
pub(super) enum DrawingError {
    /// The text doesn't fit into any QR code of that level.
    #[error("the text is too long for a QR code")]
    TooLong {
        #[source]
        source: QrError,
    },
    /// The image is too small: a module would be smaller than a pixel.
    #[error("a QR code needs at least {least} pixels")]
    TooSmall {
        /// The smallest possible size, in pixels.
        least: u32,
    },
    #[error("the PNG image can't be encoded")]
    Encode {
        #[source]
        source: EncodingError,
    },
}

impl Drawing {
    /// The smallest QR code of `text` with this level.
    ///
    /// # Errors
    /// `TooLong` if there is none: past 2,953 bytes at the lowest level, 1,273 at the highest.
    pub(super) fn of(text: &str, level: EcLevel) -> Result<Self, DrawingError> {
        let code =
            QrCode::with_error_correction_level(text, level).map_err(|source| DrawingError::TooLong { source })?;
        let modules = code.to_colors().into_iter().map(|color| color == Color::Dark).collect();
        let width = u32::try_from(code.width()).expect("a QR code has at most 177 modules");
        Ok(Self { width, modules, color: DarkColor::default(), margin: DEFAULT_MARGIN })
    }

    /// Sets the colour and the width of the quiet zone.
    pub(super) fn with(self, color: DarkColor, margin: u32) -> Self {
        Self { color, margin, ..self }
    }

    /// The QR code's width in modules (its small squares), including the white margin on both sides.
    const fn whole(&self) -> u32 {
        self.width + 2 * self.margin
    }

    fn rows(&self) -> impl Iterator<Item = &[bool]> {
        self.modules.chunks_exact(self.width as usize)
    }

    /// An SVG image, `size` pixels wide unless it is scaled.
    pub(super) fn svg(&self, size: u32) -> String {
        let whole = self.whole();
        let mut dark = String::new();
        for (row, y) in self.rows().zip(self.margin..) {
            let mut x = self.margin;
            for run in row.chunk_by(|left, right| left == right) {
                let length = u32::try_from(run.len()).expect("a run is no longer than its row");
                if run[0] {
                    write!(dark, "M{x} {y}h{length}v1h-{length}z").expect("writing to a string can't fail");
                }
                x += length;
            }
        }
        let fill =
            if self.color == DarkColor::default() { String::new() } else { format!(" fill=\"#{}\"", self.color) };
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{size}\" height=\"{size}\" \
             viewBox=\"0 0 {whole} {whole}\" shape-rendering=\"crispEdges\"><path fill=\"#fff\" \
             d=\"M0 0h{whole}v{whole}H0z\"/><path{fill} d=\"{dark}\"/></svg>\n"
        )
    }

    /// A PNG image of `size` × `size` pixels, with one bit each. Modules consist of whole pixels. The remaining pixels
    /// belong to the quiet zone.
    ///
    /// # Errors
    /// `TooSmall` if a module would be smaller than a pixel.
    pub(super) fn png(&self, size: u32) -> Result<Vec<u8>, DrawingError> {
        let scale = size / self.whole();
        if scale == 0 {
            return Err(DrawingError::TooSmall { least: self.whole() });
        }
        let margin = (size - scale * self.width) / 2;
        let blank = vec![0xFF_u8; size.div_ceil(8) as usize];
        let mut pixels = Vec::with_capacity(blank.len() * size as usize);
        pixels.extend(blank.repeat(margin as usize));
        for row in self.rows() {
            let mut line = blank.clone();
            for (_, x) in row.iter().zip(0..).filter(|&(&dark, _)| dark) {
                for pixel in margin + x * scale..margin + (x + 1) * scale {
                    line[pixel as usize / 8] &= !(0x80 >> (pixel % 8));
                }
            }
            pixels.extend(line.repeat(scale as usize));
        }
        pixels.resize(blank.len() * size as usize, 0xFF);
        encode(&pixels, size, self.color).map_err(|source| DrawingError::Encode { source })
    }
}

fn encode(pixels: &[u8], size: u32, color: DarkColor) -> Result<Vec<u8>, EncodingError> {
    let mut image = Vec::new();
    let mut encoder = png::Encoder::new(&mut image, size, size);
    if color == DarkColor::default() {
        encoder.set_color(ColorType::Grayscale);
    } else {
        encoder.set_color(ColorType::Indexed);
        encoder.set_palette([color.0, [0xFF; 3]].concat());
    }
    encoder.set_depth(BitDepth::One);
    // Four times as fast for the largest image, which matters on a public port. The file is one or two kilobytes
    // larger.
    encoder.set_compression(Compression::Fastest);
    encoder.write_header()?.write_image_data(pixels)?;
    Ok(image)
}

#[cfg(test)]
mod tests;
