//! Manifests and reports. Whole requests are tested with a real client, in `tests/python/batch.py`.

use super::*;
use proptest::prelude::*;

fn parse(text: &[u8], columns: Option<Columns>, piece: usize) -> Result<Vec<Row>, String> {
    let (mut parser, mut rows) = (ManifestParser::new(columns), Vec::new());
    for bytes in text.chunks(piece) {
        rows.extend(parser.feed(bytes)?);
    }
    rows.extend(parser.finish()?);
    Ok(rows)
}

fn row(key: &str, version: Option<&str>) -> Row {
    let bucket = BucketName::parse("photos").expect("a name");
    Row { bucket, key: key.to_owned(), version: version.map(str::to_owned) }
}

// jobs-events 21
#[test]
fn a_manifest_may_come_from_a_spreadsheet() {
    let text = "\u{feff}photos,a+b%2B\r\n\r\n\"photos\",\"c,\"\"d\"\"\"";
    assert_eq!(parse(text.as_bytes(), None, 1), Ok(vec![row("a b+", None), row("c,\"d\"", None)]));
}

#[test]
fn a_wrong_line_is_named() {
    for (line, why) in [
        ("photos,k", "should have 3 fields, but has 2"),
        ("Bucket,Key,VersionId", "has an invalid bucket name"),
        ("photos,,null", "has an empty key"),
        ("photos,100%,null", "has a key that is not URL-encoded"),
        ("photos,\"k,null", "has unbalanced quotes"),
        (&"x".repeat(20_000), "is longer than 16384 bytes"),
    ] {
        let text = format!("photos,k,null\n\n{line}\n");
        assert_eq!(parse(text.as_bytes(), None, 100), Err(format!("Line 3 of the manifest {why}.")));
    }
}

// jobs-events 26
#[test]
fn a_report_has_no_formulas() {
    let line = |row| report_line(&row, TaskStatus::Failed, 400, "E", "m");
    assert_eq!(line(row("-1-1", Some("=1+1,\""))), "photos,%2D1-1,%3D1%2B1%2C%22,failed,400,E,m\n");
    assert_eq!(line(row("@a", None)), "photos,%40a,,failed,400,E,m\n");
}

proptest! {
    // jobs-events 26
    #[test]
    fn a_report_reads_as_a_manifest_wherever_it_is_cut(
        tasks in prop::collection::vec(("(?s).{1,8}", "[a1]{0,4}", "[a,\"\r\n]{0,6}"), 0..6),
        piece in 1..60usize,
    ) {
        let fields = format!("<F><m>Bucket</m><m>Key</m><m>VersionId</m>{}</F>", "<m>Ignore</m>".repeat(4));
        let columns = Columns::parse(&Element::parse(fields.as_bytes(), "F")?)?;
        let (mut rows, mut text) = (Vec::new(), String::new());
        for (key, version, message) in &tasks {
            let row = row(key, Some(version));
            text += &report_line(&row, TaskStatus::Failed, 404, "NoSuchKey", message);
            rows.push(row);
        }
        prop_assert_eq!(parse(text.as_bytes(), Some(columns), piece), Ok(rows));
    }
}
