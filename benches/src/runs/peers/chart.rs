//! Esker's lead over the best peer, as an SVG bar chart on a logarithmic scale.

use super::report::{Comparison, Report};
use super::stores::Setup;

const WIDTH: f64 = 860.0;
const ROW: f64 = 22.0;
/// Above the first row.
const TOP: f64 = 62.0;
/// The width of a factor of two.
const DOUBLING: f64 = 52.0;
/// Where each panel has its line for equal rates.
const PANELS: [(Setup, &str, f64); 2] = [
    (Setup::OneNode, "One node, against the best peer", 320.0),
    (Setup::ThreeNodes, "Three nodes, against MinIO", 640.0),
];

impl Report {
    /// The chart. It has a background of its own, so that it can be read on a dark page too.
    pub fn chart(&self) -> String {
        let mut loads: Vec<&str> = Vec::new();
        for found in PANELS.iter().flat_map(|(setup, ..)| self.of(*setup)) {
            if !loads.contains(&found.load.as_str()) {
                loads.push(&found.load);
            }
        }
        let bottom = TOP + ROW * loads.len() as f64;
        let height = bottom + 34.0;
        let mut svg = vec![
            format!(r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="13">"#),
            r##"<rect width="100%" height="100%" fill="#fff"/>"##.to_owned(),
            r#"<text x="12" y="24" font-weight="bold" font-size="15">Requests a second: Esker ÷ other store</text>"#.to_owned(),
            format!(r##"<text x="12" y="{}" fill="#555">Logarithmic scale. Orange rows are lost.</text>"##, bottom + 22.0),
        ];
        for (load, y) in loads.iter().zip(row_tops()) {
            svg.push(format!(r#"<text x="12" y="{}">{load}</text>"#, y + 15.0));
        }
        for (setup, title, axis) in PANELS {
            svg.push(format!(r#"<text x="{}" y="50" font-weight="bold">{title}</text>"#, axis - DOUBLING));
            let measured = |load: &str| self.of(setup).into_iter().find(|found| found.load == load);
            svg.extend(loads.iter().zip(row_tops()).filter_map(|(load, y)| bar(measured(load)?, axis, y)));
            svg.push(format!(r##"<path d="M{axis} {TOP}V{bottom}" stroke="#222"/>"##));
        }
        svg.join("\n") + "\n</svg>\n"
    }
}

fn row_tops() -> impl Iterator<Item = f64> {
    (0..).map(|number| TOP + ROW * f64::from(number))
}

fn bar(row: &Comparison, axis: f64, y: f64) -> Option<String> {
    let lead = row.lead(row.figures.first()?)?;
    let end = axis + DOUBLING * lead.log2().clamp(-2.0, 3.2);
    let colour = if lead < 1.0 { "#d9730d" } else { "#2b6cb0" };
    let (middle, label) = (y + ROW / 2.0, end.max(axis) + 5.0);
    Some(format!(
        r#"<path d="M{axis} {middle}H{end:.0}" stroke="{colour}" stroke-width="15"/><text x="{label:.0}" y="{}">{lead:.2} ×</text>"#,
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
