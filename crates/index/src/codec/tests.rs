//! What `wire!` generates, on a type that uses each of its forms.

use super::*;

#[derive(Debug, PartialEq, Eq)]
enum Shape {
    Unit,
    Pair(u8, bool),
    List { items: Vec<u8> },
}
wire! { enum Shape { 1 => Unit, 2 => Pair(number, flag), 3 => List { items as AtMost<2> } } }

#[derive(Debug, PartialEq, Eq)]
struct Sample {
    last: u8,
    shape: Option<Shape>,
    unsent: u8,
}
wire! { Sample { shape as OrZero [2] last } without { unsent } }

fn encode(sample: &Sample) -> Vec<u8> {
    let mut w = Writer::versioned(1);
    w.put(sample);
    w.finish().split_off(1)
}

fn decode(bytes: &[u8]) -> Result<Sample, Malformed> {
    let mut r = Reader { rest: Bytes::copy_from_slice(bytes), what: "sample" };
    let sample = r.get()?;
    r.finish().map(|()| sample)
}

#[test]
fn fields_are_written_in_the_listed_order() {
    for (shape, bytes) in [
        (None, vec![0, 2, 9]),
        (Some(Shape::Unit), vec![1, 2, 9]),
        (Some(Shape::Pair(7, true)), vec![2, 7, 1, 2, 9]),
        (Some(Shape::List { items: vec![7, 8] }), vec![3, 0, 0, 0, 2, 7, 8, 2, 9]),
    ] {
        let sample = Sample { last: 9, shape, unsent: 5 };
        assert_eq!(encode(&sample), bytes);
        assert_eq!(decode(&bytes), Ok(Sample { unsent: 0, ..sample }));
        assert!((0..bytes.len()).all(|cut| decode(&bytes[..cut]).is_err()));
    }
}

#[test]
fn unknown_tags_wrong_constants_and_long_lists_are_malformed() {
    for bytes in [vec![4, 2, 9], vec![1, 3, 9], vec![3, 0, 0, 0, 3, 7, 7, 7, 2, 9]] {
        assert_eq!(decode(&bytes), Err(Malformed("sample")), "{bytes:?}");
    }
}
