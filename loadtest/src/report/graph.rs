//! Line graphs as SVG.

use std::iter::successors;

use crate::numbers::whole;

const WIDTH: f64 = 720.0;
const HEIGHT: f64 = 190.0;

/// A line in a graph.
pub(super) struct Line {
    pub(super) name: &'static str,
    pub(super) color: &'static str,
    /// Each point's position from 0 (left) to 1, and its value. NaN leaves a gap.
    pub(super) points: Vec<(f64, f64)>,
}

/// A mark on the horizontal axis, with two lines of text.
#[derive(Clone)]
pub(super) struct Tick {
    pub(super) position: f64,
    pub(super) label: String,
    pub(super) below: String,
}

#[derive(Default)]
pub(super) struct Graph {
    pub(super) title: &'static str,
    pub(super) lines: Vec<Line>,
    pub(super) ticks: Vec<Tick>,
    pub(super) is_logarithmic: bool,
    /// Parts of the horizontal axis that are marked.
    pub(super) shaded: Vec<(f64, f64)>,
    /// The value of a dashed line.
    pub(super) limit: Option<f64>,
}

impl Graph {
    /// The heading, the legend and the graph.
    pub(super) fn html(&self) -> String {
        let marks = self.marks();
        let scaled = |value: f64| if self.is_logarithmic { value.log10() } else { value };
        let (bottom, top) = (scaled(marks[0]), scaled(marks[marks.len() - 1]));
        let y = |value: f64| HEIGHT * (top - scaled(value)) / (top - bottom);
        let shaded = joined(&self.shaded, |&(from, to)| {
            let width = (WIDTH * (to.min(1.0) - from)).max(2.0);
            format!("<rect x='{:.1}' width='{width:.1}' height='{HEIGHT}'/>", WIDTH * from)
        });
        let grid = joined(&marks, |&value| {
            let label = if value.fract() == 0.0 { whole(value) } else { value.to_string() };
            let y = y(value);
            format!(
                "<line x2='{WIDTH}' y1='{y:.1}' y2='{y:.1}'/><text x='-8' y='{y:.1}' dy='4' class='y'>{label}</text>"
            )
        });
        let ticks = joined(&self.ticks, |Tick { position, label, below }| {
            let x = WIDTH * position;
            format!(
                "<text x='{x:.0}' y='{HEIGHT}' dy='20'>{label}</text><text x='{x:.0}' y='{HEIGHT}' dy='36'>{below}</text>"
            )
        });
        let limit =
            joined(self.limit, |it| format!("<line class='limit' x2='{WIDTH}' y1='{0:.1}' y2='{0:.1}'/>", y(it)));
        let curves = joined(self.lines.iter().rev(), |line| curve(line, y));
        let mut legend = joined(&self.lines, |it| format!("<span style='color: {}'>— {}</span> ", it.color, it.name));
        legend += &joined(self.limit, |_| "<span>┄ limit for p99</span>".to_owned());
        format!(
            "<h2>{0} {legend}</h2>\n<svg viewBox='-65 -10 820 245' role='img' aria-label='{0}'>\
             {shaded}{grid}{ticks}{limit}{curves}</svg>\n",
            self.title
        )
    }

    /// The values on the vertical axis, from the bottom to the top. There are at least two.
    fn marks(&self) -> Vec<f64> {
        let values = self.lines.iter().flat_map(|line| &line.points).map(|&(_, value)| value).chain(self.limit);
        let highest = values.clone().fold(1.0, f64::max);
        if !self.is_logarithmic {
            let power = 10_f64.powf(highest.log10().floor());
            let top = (highest / power).ceil() * power;
            return vec![0.0, top / 2.0, top];
        }
        let lowest = values.fold(highest, f64::min);
        let exponents = successors(Some(lowest.log10().floor().min(highest.log10().ceil() - 1.0)), |it| Some(it + 1.0));
        exponents.take_while(|&exponent| exponent < highest.log10() + 1.0).map(power_of_ten).collect()
    }
}

/// Divides for negative exponents, so that the result prints as `0.01`.
fn power_of_ten(exponent: f64) -> f64 {
    let power = 10_f64.powf(exponent.abs()).round();
    if exponent < 0.0 { 1.0 / power } else { power }
}

fn curve(Line { color, points, .. }: &Line, y: impl Fn(f64) -> f64) -> String {
    let parts = points.split(|(_, value)| value.is_nan()).filter(|part| !part.is_empty());
    joined(parts, |part| {
        let coordinates = joined(part, |&(x, value)| format!("{:.1},{:.1} ", WIDTH * x, y(value)));
        // A few points, or one between two gaps, are easier to see as dots.
        let dotted = if points.len() <= 30 || part.len() == 1 { part } else { &[] };
        let dots = joined(dotted, |&(x, value)| {
            format!("<circle fill='{color}' cx='{:.1}' cy='{:.1}' r='3'/>", WIDTH * x, y(value))
        });
        format!("<polyline stroke='{color}' points='{coordinates}'/>{dots}")
    })
}

/// The texts of all items, one after the other.
pub(super) fn joined<T>(items: impl IntoIterator<Item = T>, text: impl Fn(T) -> String) -> String {
    items.into_iter().map(text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_vertical_axis_spans_all_values() {
        let marks = |is_logarithmic, values: &[f64]| {
            let lines = vec![Line { name: "", color: "", points: values.iter().map(|&value| (0.0, value)).collect() }];
            format!("{:?}", Graph { lines, is_logarithmic, ..Graph::default() }.marks())
        };
        assert_eq!(marks(true, &[0.04, f64::NAN, 1_924.0]), "[0.01, 0.1, 1.0, 10.0, 100.0, 1000.0, 10000.0]");
        assert_eq!(marks(true, &[10.0, 10.0]), "[1.0, 10.0]");
        assert_eq!(marks(true, &[f64::NAN]), "[0.1, 1.0]");
        assert_eq!(marks(false, &[0.0, 420.0]), "[0.0, 250.0, 500.0]");
    }
}
