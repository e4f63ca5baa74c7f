//! The HTML report: the verdict and two graphs, in one file that needs no script and no network.

use std::time::Duration;

use super::Summary;
use crate::run::Second;

const STYLE: &str = "
    body { font: 16px/1.5 system-ui, sans-serif; color: #1c2330; max-width: 52rem; margin: 2rem auto; padding: 0 1rem }
    h1.passed { color: #17703a } h1.failed, li { color: #b3261e } li { overflow-wrap: anywhere }
    h2 { font-size: 1.1rem; margin: 2rem 0 .5rem } h2 span { font-weight: 400; margin-left: 1rem }
    th { text-align: left; padding-right: 2rem } svg { font-size: 13px } line { stroke: #d8dce3 }
    polyline { fill: none; stroke-width: 2; stroke-linejoin: round }";
const COLORS: [&str; 2] = ["#2457c5", "#c2410c"];
const WIDTH: f64 = 720.0;
const HEIGHT: f64 = 200.0;

/// A line in a graph: its name, and a function that returns its value for each second. NaN leaves a gap.
type Line = (&'static str, fn(&Second) -> f64);

pub(super) fn page(summary: &Summary) -> String {
    let (headline, class) = (summary.headline(), if summary.passed { "passed" } else { "failed" });
    let facts = joined(summary.facts(), |(name, value)| format!("<tr><th>{name}</th><td>{value}</td></tr>"));
    // Escape the problems for HTML, because they quote the servers' responses.
    let problems =
        joined(summary.problems(), |it| format!("<li>{}</li>", it.replace('&', "&amp;").replace('<', "&lt;")));
    let details = if summary.runs.is_empty() {
        let rates: [Line; 2] = [("all", |it| it.requests.into()), ("failed", |it| it.failed.into())];
        let times: [Line; 2] = [("median", |it| milliseconds(it.p50)), ("p99", |it| milliseconds(it.p99))];
        let graphs = [("Requests a second", rates), ("Response time in ms", times)];
        joined(graphs, |(title, lines)| graph(title, &summary.by_second, lines))
            + &format!("<p><a href='{}.goose.html'>goose's report</a> has each kind of request.</p>", summary.scenario)
    } else {
        joined(&summary.runs, |run| format!("<p><a href='{}.html'>{}</a></p>", run.scenario, run.headline()))
    };
    format!(
        "<!doctype html>\n<html lang='en'><meta charset='utf-8'><meta name='viewport' content='width=device-width'>\n\
         <title>Load test {headline}</title><style>{STYLE}</style>\n\
         <h1 class='{class}'>Load test {headline}</h1>\n<ul>{problems}</ul>\n<table>{facts}</table>\n{details}</html>\n"
    )
}

fn graph(title: &str, seconds: &[Second], lines: [Line; 2]) -> String {
    let Ok(length @ 2..) = u32::try_from(seconds.len()) else { return String::new() };
    let highest = lines.iter().flat_map(|(_, value)| seconds.iter().map(value)).fold(1.0, f64::max);
    let power = 10_f64.powf(highest.log10().floor());
    let top = (highest / power).ceil() * power;
    let y = |value: f64| HEIGHT * (1.0 - value / top);
    let grid = joined([0.0, top / 2.0, top], |value| {
        format!(
            "<line x2='{WIDTH}' y1='{0}' y2='{0}'/><text x='-8' y='{0}' dy='4' text-anchor='end'>{value}</text>",
            y(value)
        )
    });
    let x = |second: u32| WIDTH * f64::from(second - 1) / f64::from(length - 1);
    let axis = joined([1, length.div_ceil(2), length], |second| {
        format!("<text x='{:.0}' y='{HEIGHT}' dy='20' text-anchor='middle'>{second} s</text>", x(second))
    });
    let colored = lines.into_iter().zip(COLORS);
    let legend = joined(colored.clone(), |((name, _), color)| format!("<span style='color: {color}'>— {name}</span>"));
    let curves = joined(colored, |((_, value), color)| {
        let points: Vec<_> = (1..).zip(seconds).map(|(at, second)| (x(at), y(value(second)))).collect();
        joined(points.split(|(_, y)| y.is_nan()).filter(|part| !part.is_empty()), |part| {
            format!("<polyline stroke='{color}' points='{}'/>", joined(part, |(x, y)| format!("{x:.1},{y:.1} ")))
        })
    });
    format!(
        "<h2>{title}{legend}</h2>\n<svg viewBox='-65 -10 820 240' role='img' aria-label='{title}'>{grid}{axis}{curves}</svg>\n"
    )
}

/// Converts a response time for the graph. Zero means that no response arrived, and becomes NaN to leave a gap.
fn milliseconds(time: Duration) -> f64 {
    if time.is_zero() { f64::NAN } else { time.as_secs_f64() * 1e3 }
}

fn joined<T>(items: impl IntoIterator<Item = T>, text: impl Fn(T) -> String) -> String {
    items.into_iter().map(text).collect()
}
