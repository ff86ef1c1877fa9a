//! Shows control characters and direction marks as escapes, wherever in a page users' text has brought them.

use esker_s3::printable::is_hidden;

/// Elements whose text is a document, or is sent back by a form. They are blocks, so it can't reorder anything around them.
const VERBATIM: [&str; 2] = ["pre", "textarea"];

/// Escapes the hidden characters in the text of a page. Attributes are left alone, since forms send them back.
///
/// `maud` escapes `<` and `>` everywhere, so each of them in the page belongs to a tag.
pub(crate) fn with_visible_text(page: &str) -> String {
    let mut shown = String::with_capacity(page.len());
    for piece in page.split_inclusive('<') {
        let (tag, text) = piece.split_at(piece.find('>').map_or(0, |end| end + 1));
        shown.push_str(tag);
        if VERBATIM.contains(&tag.split([' ', '>']).next().unwrap_or_default()) {
            shown.push_str(text);
            continue;
        }
        for c in text.chars() {
            match is_hidden(c) && !matches!(c, '\n' | '\t') {
                true => shown.push_str(&format!("\\u{:04x}", u32::from(c))),
                false => shown.push(c),
            }
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;
    use maud::html;

    #[test]
    fn only_text_that_people_read_is_escaped() {
        let name = "<\u{202e}>\x1b";
        let page = html! { input value=(name); a { (name) } textarea { (name) } p { (name) } };
        let (kept, shown) = ("&lt;\u{202e}&gt;\x1b", r"&lt;\u202e&gt;\u001b");
        let expected =
            format!(r#"<input value="{kept}"><a>{shown}</a><textarea>{kept}</textarea><p>{shown}</p>"#);
        assert_eq!(with_visible_text(&page.into_string()), expected);
    }
}
