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
        ("photos,k", "should have 3 comma-separated fields, but has 2"),
        (
            "b,Key,VersionId",
            "has the invalid bucket name \"b\": a bucket's name must have 3 to 63 characters",
        ),
        ("photos,,null", "has an empty key"),
        ("photos,100%,null", "has a key that is not URL-encoded"),
        ("photos,\"k,null", "has unbalanced quotes"),
        (&"x".repeat(20_000), "is longer than 16384 bytes"),
    ] {
        let text = format!("photos,k,null\n\n{line}\n");
        assert_eq!(parse(text.as_bytes(), None, 100), Err(format!("Line 3 of the manifest {why}.")));
    }
}

#[test]
fn a_local_manifest_is_read_however_it_was_saved() {
    let plain = [
        "photos,a%2Cb\nphotos,c%20d",
        "Bucket,Key\r\nphotos,\"a,b\"\r\n,\r\n\u{feff}Bucket,Key\r\nphotos,c d\r\n\"\",\"\"\r\n",
        "sep=;\nphotos;a,b;;\nphotos;c d;;",
        "\nkey\tbucket\na,b\tphotos\nc d\tphotos",
        "Bucket,,Key,\nphotos,,a%2Cb,\nphotos,,c d,",
    ];
    for text in plain {
        let expected =
            LocalManifest { text: "photos,a%2Cb\nphotos,c%20d\n".to_owned(), warnings: Vec::new() };
        assert_eq!(LocalManifest::parse(text), Ok(expected), "{text}");
    }
    for (text, expected) in [
        ("Bucket;Version ID;Key\nphotos;null ;a\nphotos;;b", "photos,a,null\nphotos,b,\n"),
        ("bucket,key\nbucket,other", "bucket,key\nbucket,other\n"),
        ("", ""),
    ] {
        assert_eq!(LocalManifest::parse(text).expect(text).text, expected);
    }
}

#[test]
fn a_space_that_only_some_keys_have_is_kept_with_a_warning() {
    let manifest = LocalManifest::parse("photos,a\nphotos, b\nphotos,c ").expect("a manifest");
    assert_eq!(manifest.text, "photos,a\nphotos,%20b\nphotos,c%20\n");
    assert!(manifest.warnings[0].starts_with("Line 2 of the manifest has white space"));
}

#[test]
fn a_plus_in_a_key_is_a_space_with_one_warning() {
    let manifest =
        LocalManifest::parse("key,bucket\na%2Bb,photos\nc+d,photos\ne+f,photos").expect("a manifest");
    assert_eq!(manifest.text, "photos,a%2Bb\nphotos,c%20d\nphotos,e%20f\n");
    let [warning] = &manifest.warnings[..] else { panic!("{manifest:?}") };
    assert!(warning.starts_with("Line 3 of the manifest has a +") && warning.contains("%2B"), "{warning}");
}

#[test]
fn spaces_that_every_row_has_are_dropped_with_a_warning() {
    for (text, expected) in [
        ("photos, a", "photos,a\n"),
        (
            "bucket, key, version_id\nphotos, \"a,b\", null\nphotos,  c d, ",
            "photos,a%2Cb,null\nphotos,c%20d,\n",
        ),
    ] {
        let manifest = LocalManifest::parse(text).expect(text);
        assert_eq!(manifest.text, expected);
        assert!(matches!(&manifest.warnings[..], [warning] if warning.contains("%20")), "{manifest:?}");
    }
}

#[test]
fn a_wrong_line_of_a_local_manifest_is_named() {
    for (text, why) in [
        ("\nBucket,Key", "is a header, and no objects follow it"),
        ("\nBucket,Key,Old version\nphotos,a,null", "has the column \"Old version\""),
        ("\nBucket,Key,VersionId\nphotos,a,\nphotos,b, ", "names a column of version ids, but it is empty"),
        ("photos,a,null\nphotos,b", "should have 3 fields, but has 2"),
        ("photos,a,,\nphotos,b,null,failed", "has \"failed\" besides"),
        ("\nMy list", "should have 2 fields, but has 1"),
        (&format!("\nphotos,{}", "é".repeat(3_000)), "is longer than"),
    ] {
        let error = LocalManifest::parse(text).expect_err(text);
        assert!(error.starts_with(&format!("Line 2 of the manifest {why}")), "{error}");
    }
}

// jobs-events 26
#[test]
fn a_report_has_no_formulas() {
    let line = |row| report_line(&row, TaskStatus::Failed, 400, "E", "m");
    assert_eq!(line(row("-1-1", Some("=1+1,\""))), "photos,%2D1-1,%3D1%2B1%2C%22,failed,400,E,m\n");
    assert_eq!(line(row("@a", None)), "photos,%40a,,failed,400,E,m\n");
}

// jobs-events 26
#[test]
fn an_empty_version_id_is_reported_as_an_invalid_one() {
    let line = report_line(&row("a", Some("")), TaskStatus::Failed, 400, "E", "m");
    assert_eq!(line, "photos,a,missing,failed,400,E,m\n");
    assert!(esker_types::VersionId::parse("missing").is_err());
}

proptest! {
    // jobs-events 26
    #[test]
    fn a_report_reads_as_a_manifest_wherever_it_is_cut(
        tasks in prop::collection::vec(("(?s).{1,8}", "[a1]{1,4}", "[a,\"\r\n]{0,6}"), 0..6),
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
