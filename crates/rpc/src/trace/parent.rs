//! The `traceparent` header of [W3C Trace Context](https://www.w3.org/TR/trace-context/): pure.

use http::{HeaderMap, HeaderName, HeaderValue};
use std::fmt;
use std::num::{NonZeroU64, NonZeroU128};

/// The header's name, which is also its name in the metadata of gRPC.
pub const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");

/// The length in bytes of a header of version 00, and of what later versions begin with.
const LENGTH: usize = 55;
/// The only flag that is known.
const SAMPLED: u8 = 1;

/// The id that all spans of a trace share. It shows itself as 32 hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TraceId(pub NonZeroU128);

impl fmt::Display for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// Where something is done on another's behalf: the trace, and the span that asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TraceParent {
    /// The trace.
    pub trace: TraceId,
    /// The span that asks.
    pub span: NonZeroU64,
    /// Whether the one who asks may have recorded its span, and wants the rest recorded.
    pub sampled: bool,
}

impl TraceParent {
    /// The beginning of a trace that nobody records: its id ends with `own`, the id by which a request is known, and so
    /// tells it. `time` makes it differ from that of a request with the same id.
    pub fn unrecorded(time: u64, own: u64) -> TraceParent {
        let trace = (u128::from(time) << 64) | u128::from(own);
        TraceParent {
            trace: TraceId(NonZeroU128::new(trace).unwrap_or(NonZeroU128::MIN)),
            span: NonZeroU64::new(own).unwrap_or(NonZeroU64::MIN),
            sampled: false,
        }
    }

    /// The parent that a request names. One that is not valid, or not the only one, counts as none.
    pub fn of(headers: &HeaderMap) -> Option<TraceParent> {
        let mut values = headers.get_all(TRACEPARENT).iter();
        match (values.next(), values.next()) {
            (Some(only), None) => TraceParent::parse(only.as_bytes()),
            _ => None,
        }
    }

    /// Reads a header's value, strictly. A later version may say more, after a hyphen.
    pub(crate) fn parse(value: &[u8]) -> Option<TraceParent> {
        let (known, rest) = value.split_at_checked(LENGTH)?;
        let &[v1, v2, b'-', ref ids @ .., b'-', f1, f2] = known else { return None };
        let version = u8::try_from(hex(&[v1, v2])?).ok()?;
        match (version, rest) {
            (0xff, _) | (0, [_, ..]) => return None,
            (_, [] | [b'-', ..]) => {}
            _ => return None,
        }
        let (trace, span) = (ids.get(..32)?, ids.get(33..)?);
        let flags = u8::try_from(hex(&[f1, f2])?).ok()?;
        (ids.get(32) == Some(&b'-')).then_some(())?;
        Some(TraceParent {
            trace: TraceId(NonZeroU128::new(hex(trace)?)?),
            span: NonZeroU64::new(u64::try_from(hex(span)?).ok()?)?,
            sampled: flags & SAMPLED != 0,
        })
    }

    /// The header's value.
    pub fn to_header(self) -> HeaderValue {
        HeaderValue::try_from(self.to_string()).expect("hex digits and hyphens are a valid header value")
    }
}

impl fmt::Display for TraceParent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{}-{:016x}-{:02x}", self.trace, self.span, u8::from(self.sampled))
    }
}

/// At most 32 hex digits, of which the letters are small, as the standard wants them.
fn hex(digits: &[u8]) -> Option<u128> {
    digits.iter().try_fold(0, |number, digit| {
        let value = match digit {
            b'0'..=b'9' => digit - b'0',
            b'a'..=b'f' => digit - b'a' + 10,
            _ => return None,
        };
        Some((number << 4) | u128::from(value))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const GOOD: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

    fn parse(value: &str) -> Option<TraceParent> {
        TraceParent::parse(value.as_bytes())
    }

    #[test]
    fn the_standard_s_example_is_read_and_written() {
        let parent = parse(GOOD).expect("valid");
        assert_eq!(parent.trace.to_string(), "4bf92f3577b34da6a3ce929d0e0e4736");
        assert_eq!((parent.span.get(), parent.sampled), (0x00f0_67aa_0ba9_02b7, true));
        assert_eq!(parent.to_header(), GOOD);
    }

    #[test]
    fn what_the_standard_forbids_is_no_parent() {
        for bad in [
            "",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-1",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01 ",
            " 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-1",
            "00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01",
            "00-00000000000000000000000000000000-00f067aa0ba902b7-01",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01",
            "ff-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
            "01-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01x",
            "00_4bf92f3577b34da6a3ce929d0e0e4736_00f067aa0ba902b7_01",
        ] {
            assert_eq!(parse(bad), None, "{bad:?}");
        }
    }

    #[test]
    fn a_later_version_is_read_as_far_as_it_is_known() {
        for later in [GOOD.replacen("00", "cc", 1), GOOD.replacen("00", "cc", 1) + "-what-comes"] {
            assert_eq!(parse(&later), parse(GOOD), "{later}");
        }
    }

    #[test]
    fn two_parents_are_none() {
        let mut headers = HeaderMap::new();
        assert_eq!(TraceParent::of(&headers), None);
        headers.append(TRACEPARENT, HeaderValue::from_static(GOOD));
        assert_eq!(TraceParent::of(&headers), parse(GOOD));
        headers.append(TRACEPARENT, HeaderValue::from_static(GOOD));
        assert_eq!(TraceParent::of(&headers), None);
    }

    proptest! {
        #[test]
        fn what_is_written_is_read_again(trace in 1u128.., span in 1u64.., sampled: bool) {
            let trace = TraceId(NonZeroU128::new(trace).expect("not 0"));
            let parent = TraceParent { trace, span: NonZeroU64::new(span).expect("not 0"), sampled };
            prop_assert_eq!(parse(&parent.to_string()), Some(parent));
        }

        /// Whatever is taken says the same when it is written, but for what version 00 has no place for.
        #[test]
        fn nothing_is_taken_for_what_it_is_not(at in 0usize..LENGTH, byte: u8, tail in "[-0-9a-z]{0,4}") {
            let mut value = GOOD.as_bytes().to_vec();
            value[at] = byte;
            value.extend(tail.bytes());
            if let Some(parent) = TraceParent::parse(&value) {
                let written = parent.to_string();
                prop_assert_eq!(&written.as_bytes()[3..53], &value[3..53]);
                prop_assert!(value.iter().all(|b| matches!(b, b'-' | b'0'..=b'9' | b'a'..=b'z')));
                prop_assert!(value.len() == LENGTH || (value[..2] != *b"00" && value[LENGTH] == b'-'));
            }
        }

        #[test]
        fn no_bytes_are_too_strange(value: Vec<u8>) {
            prop_assert_eq!(TraceParent::parse(&value), None);
        }

        #[test]
        fn a_trace_that_begins_here_tells_its_request(time: u64, own: u64) {
            let begun = TraceParent::unrecorded(time, own);
            prop_assert_eq!(parse(&begun.to_string()), Some(begun));
            let id = format!("{own:016x}");
            prop_assert!(own == 0 || begun.trace.to_string().ends_with(&id));
        }
    }
}
