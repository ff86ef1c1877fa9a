//! The encoding of optional fields, on a command that has two.

use super::*;
use expect_test::expect;
use proptest::prelude::*;

const NUMBER: u8 = 20;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Sample {
    released: u8,
    count: Option<u8>,
    name: String,
}

impl Extensible for Sample {
    fn fields(&self) -> Fields {
        let name = Some(&self.name).filter(|name| !name.is_empty());
        Fields::default().with(2, name).with(1, self.count.as_ref())
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        match tag {
            1 => self.count = Some(r.u8()?),
            2 => self.name = r.text()?,
            _ => return Err(r.malformed()),
        }
        Ok(())
    }
}

fn encode(fields: &Fields, released: u8) -> Bytes {
    let mut w = Writer::versioned(1);
    fields.write(&mut w);
    w.u8(NUMBER).u8(released);
    w.finish().into()
}

fn decode(bytes: Bytes) -> Result<Sample, Malformed> {
    let (mut r, _) = Reader::versioned(bytes, "sample", 1)?;
    let number = r.u8()?;
    let sample = Fields::read(&mut r, number, |r, number| match number {
        NUMBER => Ok(Sample { released: r.u8()?, ..Sample::default() }),
        _ => Err(r.malformed()),
    })?;
    r.finish().map(|()| sample)
}

#[test]
fn fields_are_golden() {
    let both = Sample { released: 7, count: Some(9), name: "a".into() };
    expect!["011407"].assert_eq(&hex::encode(encode(&Sample::default().fields(), 7)));
    expect!["01ff00000002000000020109000000060200000001611407"]
        .assert_eq(&hex::encode(encode(&both.fields(), 7)));
}

#[test]
fn unknown_tags_and_second_encodings_are_malformed() {
    let (count, name): (&[u8], &[u8]) = (&[1, 9], &[2, 0, 0, 0, 1, b'a']);
    let decode_fields = |fields: &[&[u8]]| {
        decode(encode(&Fields(fields.iter().map(|field| field.to_vec().into()).collect()), 7))
    };
    assert!(decode_fields(&[count, name]).is_ok());
    let wrong: [&[&[u8]]; 7] =
        [&[&[3, 9]], &[&[0, 9]], &[&[]], &[name, count], &[count, count], &[&[1, 9, 9]], &[&[2, 0, 0, 0, 0]]];
    for fields in wrong {
        assert!(decode_fields(fields).is_err(), "{fields:?}");
    }
    assert!(decode(Bytes::from_static(&[1, MARK, 0, 0, 0, 0, NUMBER, 7])).is_err(), "a mark without fields");
}

proptest! {
    #[test]
    fn fields_round_trip(released: u8, count: Option<u8>, name in ".{0,3}") {
        let sample = Sample { released, count, name };
        let bytes = encode(&sample.fields(), released);
        prop_assert!((0..bytes.len()).all(|cut| decode(bytes.slice(..cut)).is_err()));
        prop_assert_eq!(decode(bytes), Ok(sample));
    }

    #[test]
    fn any_fields_are_malformed_or_canonical(fields in prop::collection::vec(prop::collection::vec(0u8..3, 0..7), 0..3)) {
        let bytes = encode(&Fields(fields.into_iter().map(Bytes::from).collect()), 7);
        if let Ok(sample) = decode(bytes.clone()) {
            prop_assert_eq!(encode(&sample.fields(), 7), bytes);
        }
    }
}
