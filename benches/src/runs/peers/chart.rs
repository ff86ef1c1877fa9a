//! Esker's lead over the best peer, as an SVG bar chart on a logarithmic scale.

use super::report::{Comparison, Report};
use super::setup::{Layout, Scheme, Setup};

const WIDTH: f64 = 1140.0;
const ROW: f64 = 22.0;
/// Above the first row.
const TOP: f64 = 62.0;
/// The width of a factor of two.
const DOUBLING: f64 = 52.0;
/// Where each panel has its line for equal rates.
const PANELS: [(Layout, f64); 3] =
    [(Layout::OneNode, 320.0), (Layout::SixDisks, 610.0), (Layout::ThreeNodes, 900.0)];
/// Between the panels of HTTP and those of HTTPS below them.
const GAP: f64 = 44.0;

impl Report {
    /// The chart. It has a background of its own, so that it can be read on a dark page too.
    pub fn chart(&self) -> String {
        let (http, middle) = self.panels(Scheme::Http, TOP);
        let (https, bottom) = self.panels(Scheme::Https, middle + GAP);
        let height = bottom + 34.0;
        let frame = vec![
            format!(r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="13">"#),
            r##"<rect width="100%" height="100%" fill="#fff"/>"##.to_owned(),
            r#"<text x="12" y="24" font-weight="bold" font-size="15">Requests a second: Esker ÷ best other store</text>"#.to_owned(),
            format!(r##"<text x="12" y="{}" fill="#555">Logarithmic scale, cut off at 0.25 and 9. Orange rows are lost. Except on one node by HTTP, the only other store is MinIO.</text>"##, bottom + 22.0),
        ];
        [frame, http, https].concat().join("\n") + "\n</svg>\n"
    }

    /// The elements of one panel for each layout, and their lower edge.
    fn panels(&self, scheme: Scheme, top: f64) -> (Vec<String>, f64) {
        let panels = PANELS.map(|(layout, axis)| (Setup { layout, scheme }, axis));
        let mut loads: Vec<&str> = Vec::new();
        for found in panels.iter().flat_map(|(setup, _)| self.of(*setup)) {
            if !loads.contains(&found.load.as_str()) {
                loads.push(&found.load);
            }
        }
        let (mut svg, bottom) = (Vec::new(), top + ROW * loads.len() as f64);
        let rows = || loads.iter().enumerate().map(|(number, load)| (load, top + ROW * number as f64));
        svg.extend(rows().map(|(load, y)| format!(r#"<text x="12" y="{}">{load}</text>"#, y + 15.0)));
        for (setup, axis) in panels {
            let (x, y) = (axis - DOUBLING, top - 12.0);
            svg.push(format!(r#"<text x="{x}" y="{y}" font-weight="bold">{setup}</text>"#));
            let measured = |load: &str| self.of(setup).into_iter().find(|found| found.load == load);
            svg.extend(rows().filter_map(|(load, y)| bar(measured(load)?, axis, y)));
            svg.push(format!(r##"<path d="M{axis} {top}V{bottom}" stroke="#222"/>"##));
        }
        (svg, bottom)
    }
}

fn bar(row: &Comparison, axis: f64, y: f64) -> Option<String> {
    let esker = row.figures.first()?;
    let (lead, remark) = (row.lead(esker)?, if esker.is_partly_uncoded() { ", uncoded" } else { "" });
    let end = axis + DOUBLING * lead.log2().clamp(-2.0, 3.2);
    let colour = if lead < 1.0 { "#d9730d" } else { "#2b6cb0" };
    let (middle, label) = (y + ROW / 2.0, end.max(axis) + 5.0);
    Some(format!(
        r#"<path d="M{axis} {middle}H{end:.0}" stroke="{colour}" stroke-width="15"/><text x="{label:.0}" y="{}">{lead:.2} ×{remark}</text>"#,
        y + 15.0
    ))
}

#[cfg(test)]
mod tests {
    use crate::runs::peers::report::tests::report;

    #[test]
    fn a_lost_row_points_the_other_way() {
        let chart = report().chart();
        assert!(chart.contains(r##"<path d="M320 73H298" stroke="#d9730d""##), "{chart}");
        assert!(chart.contains(">0.75 ×</text>"), "{chart}");
    }
}
