//! Keys and other untrusted text, made safe to show: whoever wrote them must not be able to move a terminal's cursor, add a
//! line to a plan, or reverse what an operator reads.
//!
//! The escapes are JSON's, so a JSON parser restores a quoted key, and JSON output keeps its values.

use std::borrow::Cow;

/// A key or name for one line of output. It is unchanged unless it has hidden characters or begins with a quotation mark; then
/// it is a JSON string. Different texts therefore never print the same.
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.starts_with('"') && !text.contains(is_hidden) {
        return Cow::Borrowed(text);
    }
    let text = text.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n").replace('\t', r"\t");
    Cow::Owned(format!("\"{}\"", printable_lines(&text)))
}

/// Finished output with its hidden characters escaped, except for the line feeds and tabs that lay it out.
pub fn printable_lines(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        if is_hidden(c) && !matches!(c, '\n' | '\t') {
            shown += &format!("\\u{:04x}", u32::from(c));
        } else {
            shown.push(c);
        }
    }
    shown
}

/// Controls, line separators, direction marks and zero-width spaces. Joiners and combining marks are ordinary spelling.
pub fn is_hidden(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}')
        || matches!(c, '\u{2060}'..='\u{206f}' | '\u{feff}')
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn only_keys_that_could_mislead_are_quoted() {
        for plain in ["", "logs/a b.txt", r"dir\n", "say \"hi\"", "cafe\u{301}/שלום/👩\u{200d}💻"] {
            assert_eq!(printable(plain), plain);
        }
        for (key, shown) in [
            ("a\x1b[2K\rb\n\tc", r#""a\u001b[2K\u000db\n\tc""#),
            ("\u{202e}fdp.exe\u{2066}", r#""\u202efdp.exe\u2066""#),
            ("\u{9b}\u{7f}\\", r#""\u009b\u007f\\""#),
            (r#""a\n""#, r#""\"a\\n\"""#),
        ] {
            assert_eq!(printable(key), shown);
        }
        assert_eq!(printable_lines("a\tb\r\n"), "a\tb\\u000d\n");
    }

    proptest! {
        #[test]
        fn nothing_hidden_is_left(key in "[\\x00-\\xa0\u{2000}-\u{2070}]{0,20}") {
            prop_assert!(!printable(&key).contains(is_hidden));
        }
    }
}
