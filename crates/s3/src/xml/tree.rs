//! A request body as a small tree, with everything refused that S3's documents do not need (s3-rules 21).

use crate::error::{ErrorCode, S3Error};
use crate::xml::characters::is_xml;
use esker_types::limits::PART_NUMBER_MAX;
use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};
use std::fmt::Display;

/// Deepest nesting: `Delete/Object/Key` has 3.
const DEPTH_MAX: usize = 8;
/// Most elements: CompleteMultipartUpload has up to 10,000 parts, each with a number, a tag, and a checksum of each of
/// S3's ten algorithms.
const ELEMENTS_MAX: usize = 1 + PART_NUMBER_MAX as usize * (1 + 2 + 10);

const UNCARRIED: &str = "it contains a character that XML 1.0 does not allow";

/// An element: its local name, its text exactly as sent, its children. Attributes are not kept.
#[derive(Debug, Default)]
pub struct Element {
    /// Its name, without a prefix.
    pub name: String,
    /// The text in it.
    pub text: String,
    /// The elements in it, in their order.
    pub children: Vec<Element>,
}

/// What a document may contain.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Strictness {
    /// Only characters that XML 1.0 can carry, and no attributes with data.
    Request,
    /// All characters and attributes.
    Reply,
}

/// The body is not XML, or XML of a kind that S3 does not accept.
fn malformed(why: impl Display) -> S3Error {
    S3Error::message(ErrorCode::MalformedXml, format!("The XML you provided is not well-formed: {why}."))
}

/// `MalformedXML` that names the element at fault.
fn malformed_element(name: &str, problem: impl Display) -> S3Error {
    S3Error::message(ErrorCode::MalformedXml, format!("<{}> {problem}.", excerpt(name)))
}

/// The number of the line in which this offset lies.
fn line_of(body: &[u8], offset: usize) -> usize {
    body[..offset.min(body.len())].split(|byte| *byte == b'\n').count()
}

/// As much of a client's text as an error message repeats.
pub(super) fn excerpt(text: &str) -> String {
    text.chars().take(60).collect()
}

/// Refuses attributes that might carry data: `<Filter Prefix="logs/"/>` must not become an empty filter. S3's documents have
/// only namespaces, and the type of a `Grantee`, which clients spell in many ways.
fn check_attributes(tag: &BytesStart<'_>) -> Result<(), S3Error> {
    let name = tag.local_name();
    let name: &str = name.as_ref();
    let is_namespace = |key: &str| key.eq_ignore_ascii_case("xmlns") || key.contains(':');
    let mut attributes = tag.attributes();
    if name == "Grantee"
        || attributes.with_checks(false).all(|read| read.is_ok_and(|it| is_namespace(it.key.0)))
    {
        return Ok(());
    }
    Err(malformed_element(name, "takes no attributes"))
}

impl Element {
    /// Parses a request's document whose root has this name, in any namespace or none.
    ///
    /// Text is never trimmed; line ends are normalised as XML 1.0 section 2.11 says, so that a carriage return
    /// travels as `&#13;`.
    ///
    /// # Errors
    /// `MalformedXML`, also for a DTD, an entity other than the five predefined, too much nesting, an attribute, and a character
    /// that XML can't carry, even as a reference: the reply would repeat it, and its client could not read that.
    pub(crate) fn parse(body: &[u8], root: &str) -> Result<Element, S3Error> {
        Element::parse_with(body, root, Strictness::Request)
    }

    /// Parses a reply, as `Element::parse` does a request. S3's lists have references to characters that XML forbids,
    /// since keys may contain them.
    ///
    /// # Errors
    /// `MalformedXML`
    pub fn parse_reply(body: &[u8], root: &str) -> Result<Element, S3Error> {
        Element::parse_with(body, root, Strictness::Reply)
    }

    fn parse_with(body: &[u8], root: &str, strictness: Strictness) -> Result<Element, S3Error> {
        let text = std::str::from_utf8(body).map_err(|error| {
            malformed(format_args!("line {} is not UTF-8", line_of(body, error.valid_up_to())))
        })?;
        let allowed = |text: &str| strictness == Strictness::Reply || is_xml(text);
        if !allowed(text) {
            return Err(malformed(UNCARRIED));
        }
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let mut reader = Reader::from_str(text);
        let mut tree = Tree::default();
        loop {
            let event = reader.read_event().map_err(|error| {
                let line =
                    line_of(text.as_bytes(), usize::try_from(reader.error_position()).unwrap_or(usize::MAX));
                // The error itself names only its kind.
                let why = std::error::Error::source(&error).unwrap_or(&error);
                malformed(format_args!("line {line}: {:.200}", why.to_string()))
            })?;
            if let (Event::Start(tag) | Event::Empty(tag), Strictness::Request) = (&event, strictness) {
                check_attributes(tag)?;
            }
            match event {
                Event::Start(tag) => tree.open(tag.local_name().as_ref())?,
                Event::Empty(tag) => {
                    tree.open(tag.local_name().as_ref())?;
                    tree.close()?;
                }
                Event::End(_) => tree.close()?,
                Event::Text(text) => tree.text(&text.xml10_content())?,
                Event::CData(text) => tree.text(&text.xml10_content())?,
                Event::GeneralRef(reference) => {
                    let mut buffer = [0; 4];
                    let character = resolve(&reference)?.encode_utf8(&mut buffer);
                    if !allowed(character) {
                        return Err(malformed(UNCARRIED));
                    }
                    tree.text(character)?;
                }
                Event::Decl(_) | Event::Comment(_) | Event::PI(_) => {}
                Event::DocType(_) => return Err(malformed("a document type is not allowed")),
                Event::Eof => return tree.finish(root),
            }
        }
    }

    /// `MalformedXML` that names this element. `problem` continues the sentence.
    pub(crate) fn invalid(&self, problem: impl Display) -> S3Error {
        malformed_element(&self.name, problem)
    }

    /// The only child of this name.
    ///
    /// # Errors
    /// `MalformedXML` if there are several.
    pub(crate) fn child(&self, name: &str) -> Result<Option<&Element>, S3Error> {
        let mut named = self.children.iter().filter(|child| child.name == name);
        let first = named.next();
        if named.next().is_some() {
            Err(self.invalid(format_args!("has more than one <{name}>")))
        } else {
            Ok(first)
        }
    }

    /// The text of the only child of this name.
    ///
    /// # Errors
    /// `MalformedXML` if there are several, or the child has children of its own.
    pub(crate) fn child_text(&self, name: &str) -> Result<Option<&str>, S3Error> {
        self.child(name)?.map(Element::leaf_text).transpose()
    }

    /// The text of an element that holds only text.
    ///
    /// # Errors
    /// `MalformedXML` if it has children.
    pub(crate) fn leaf_text(&self) -> Result<&str, S3Error> {
        self.refuse_children(|_| false).map(|()| self.text.as_str())
    }

    /// Refuses children that are not among these, and text. Every reader calls it for each element that holds elements, since
    /// an element whose content was dropped looks empty, and an empty filter or retention has a meaning of its own.
    ///
    /// # Errors
    /// `MalformedXML`
    pub(crate) fn only(&self, names: &[&str]) -> Result<(), S3Error> {
        self.only_where(|name| names.contains(&name))
    }

    /// As [`Element::only`], for names that no list enumerates.
    pub(crate) fn only_where(&self, is_known: impl Fn(&str) -> bool) -> Result<(), S3Error> {
        match self.text.trim() {
            "" => self.refuse_children(is_known),
            text => {
                Err(self
                    .invalid(format_args!("holds only elements, but contains the text {:?}", excerpt(text))))
            }
        }
    }

    fn refuse_children(&self, is_known: impl Fn(&str) -> bool) -> Result<(), S3Error> {
        match self.children.iter().find(|child| !is_known(&child.name)) {
            Some(child) => Err(self.invalid(format_args!("can't contain <{}>", excerpt(&child.name)))),
            None => Ok(()),
        }
    }
}

/// The tree while it is built.
#[derive(Default)]
struct Tree {
    open: Vec<Element>,
    root: Option<Element>,
    elements: usize,
}

impl Tree {
    fn open(&mut self, name: &str) -> Result<(), S3Error> {
        self.elements += 1;
        if self.open.len() >= DEPTH_MAX {
            return Err(malformed_element(name, format_args!("is nested deeper than {DEPTH_MAX} levels")));
        }
        if self.elements > ELEMENTS_MAX {
            return Err(malformed(format_args!("it has more than {ELEMENTS_MAX} elements")));
        }
        if self.root.is_some() {
            return Err(malformed_element(name, "follows the end of the root element"));
        }
        self.open.push(Element { name: name.to_owned(), ..Element::default() });
        Ok(())
    }

    fn close(&mut self) -> Result<(), S3Error> {
        let element = self.open.pop().ok_or_else(|| malformed("an end tag has no start tag"))?;
        match self.open.last_mut() {
            Some(parent) => parent.children.push(element),
            None => self.root = Some(element),
        }
        Ok(())
    }

    fn text(&mut self, text: &str) -> Result<(), S3Error> {
        match self.open.last_mut() {
            Some(element) => element.text.push_str(text),
            None if text.trim().is_empty() => {}
            None => {
                return Err(malformed(format_args!(
                    "the text {:?} is outside the root element",
                    excerpt(text.trim())
                )));
            }
        }
        Ok(())
    }

    fn finish(self, root: &str) -> Result<Element, S3Error> {
        match (self.open.last(), self.root) {
            (Some(open), _) => Err(open.invalid("is not closed")),
            (None, Some(element)) if element.name == root => Ok(element),
            (None, Some(other)) => {
                Err(other.invalid(format_args!("is the root element, but <{root}> is expected")))
            }
            (None, None) => Err(malformed(format_args!("it has no <{root}>"))),
        }
    }
}

fn resolve(reference: &str) -> Result<char, S3Error> {
    let unknown = || malformed(format_args!("&{}; is not a character; write & as &amp;", excerpt(reference)));
    let code = |digits: &str, radix| {
        let plain = digits.bytes().all(|b| b.is_ascii_hexdigit());
        let code = plain.then(|| u32::from_str_radix(digits, radix).ok()).flatten();
        code.and_then(char::from_u32).ok_or_else(unknown)
    };
    match reference {
        "lt" => Ok('<'),
        "gt" => Ok('>'),
        "amp" => Ok('&'),
        "quot" => Ok('"'),
        "apos" => Ok('\''),
        _ => match (reference.strip_prefix("#x"), reference.strip_prefix('#')) {
            (Some(digits), _) => code(digits, 16),
            (None, Some(digits)) => code(digits, 10),
            (None, None) => Err(unknown()),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn text(body: &str) -> Result<String, ErrorCode> {
        Element::parse(body.as_bytes(), "A").map(|element| element.text).map_err(|error| error.code)
    }

    // s3-rules 21
    #[test]
    fn text_is_exact() {
        let is = |expected: &str| Ok(expected.to_owned());
        assert_eq!(text("<A>  a b\t</A>"), is("  a b\t"));
        assert_eq!(text("<A> </A>"), is(" "));
        assert_eq!(text("<A>&lt;&gt;&amp;&quot;&apos;</A>"), is("<>&\"'"));
        assert_eq!(text("<A>a&#13;b&#xD;c&#10;</A>"), is("a\rb\rc\n"));
        assert_eq!(text("<A>a\r\nb\rc</A>"), is("a\nb\nc"));
        assert_eq!(text("<A>&#x7F;&#x1F600;</A>"), is("\u{7f}😀"));
        assert_eq!(text("<A><![CDATA[<b> &amp;]]>c</A>"), is("<b> &amp;c"));
        assert_eq!(text("\u{feff}<?xml version=\"1.0\"?>\n<!-- x --><A>b<!-- c -->d</A>\n"), is("bd"));
    }

    // s3-rules 21
    #[test]
    fn a_character_that_xml_cannot_carry_is_refused_in_requests_and_read_in_replies() {
        for c in ['\0', '\u{1}', '\u{b}', '\u{1f}', '\u{fffe}', '\u{ffff}'] {
            let code = u32::from(c);
            for body in [format!("<A>{c}</A>"), format!("<A>&#{code};</A>"), format!("<A>&#x{code:X};</A>")] {
                assert_eq!(text(&body), Err(ErrorCode::MalformedXml), "{body:?}");
                let reply = Element::parse_reply(body.as_bytes(), "A").expect("well-formed but for that");
                assert_eq!(reply.text, String::from(c));
            }
            assert_eq!(text(&format!("<A b=\"{c}\"/>")), Err(ErrorCode::MalformedXml));
        }
    }

    // s3-rules 21
    #[test]
    fn a_namespace_is_optional() {
        for body in [
            "<A>b</A>",
            "<A xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">b</A>",
            "<s3:A xmlns:s3=\"http://s3.amazonaws.com/doc/2006-03-01/\">b</s3:A>",
        ] {
            assert_eq!(text(body).as_deref(), Ok("b"), "{body}");
        }
    }

    // s3-rules 21
    #[test]
    fn what_could_be_a_trap_is_refused() {
        let deep = format!("{}{}", "<A>".repeat(9), "</A>".repeat(9));
        let wide = format!("<A>{}</A>", "<B/>".repeat(ELEMENTS_MAX));
        for body in [
            "",
            "   ",
            "x",
            "<B/>",
            "<A>",
            "<A></B>",
            "</A>",
            "<A/><A/>",
            "<A/>x",
            "<A>&",
            "<A>&unknown;</A>",
            "<A>&#xD800;</A>",
            "<A>&#-1;</A>",
            "<A>&#x;</A>",
            "<!DOCTYPE A [<!ENTITY e \"x\">]><A>&e;</A>",
            "<!DOCTYPE A><A/>",
            &deep,
            &wide,
        ] {
            assert_eq!(text(body), Err(ErrorCode::MalformedXml), "{}", &body[..body.len().min(80)]);
        }
        assert!(Element::parse(b"<A>\xff</A>", "A").is_err());
    }

    #[test]
    fn a_syntax_error_names_its_line_or_its_element() {
        for (body, why) in [
            (&b"<A>\n<B>\n</C></A>"[..], "line 3: expected `</B>`"),
            (b"<A>\n\xfc</A>", "line 2 is not UTF-8"),
            (b"<A><B>", "<B> is not closed"),
            (b"<B/>", "<B> is the root element, but <A> is expected"),
            (b"<A>&nbsp;</A>", "&nbsp; is not a character"),
            (b"{}", "the text \"{}\" is outside the root element"),
        ] {
            let error = Element::parse(body, "A").expect_err(why);
            assert!(error.message.contains(why), "{error}");
        }
    }

    proptest! {
        #[test]
        fn parsing_never_panics(body in any::<Vec<u8>>(), text in "[<>/&;#xA-C!?\\[\\]\\- \"=0-9]{0,60}") {
            let _ = Element::parse(&body, "A");
            let _ = Element::parse(text.as_bytes(), "A");
        }
    }
}
