//! What every kind of query declares, and the enums that carry queries and answers of any kind.

use super::{Answer, Query};
use crate::codec::{Malformed, Reader, Wire, Writer};
use crate::rows::{ReadRows, RowsError};
use esker_types::FormatLevel;

/// The format version of queries and answers.
pub(super) const VERSION: u8 = 1;

/// The numbers that several released queries share. A second number among their fields distinguishes them.
pub(super) const PAST: u8 = 40;
pub(super) const UNDO: u8 = 67;
pub(super) const BATCH: u8 = 75;

/// What is known of a kind of query without its handler. `query!` implements it.
pub trait QueryHeader: Wire {
    /// Its number in messages, which is never given out again.
    const NUMBER: u8;
    /// The lowest level at which all nodes of a group know it.
    const LEVEL: FormatLevel;
    /// Whether the answer takes a few rows, and not a page of them.
    const IS_LOOKUP: bool = false;
}

/// Declares a query: its fields as for `wire!`, and the constants of its [`QueryHeader`].
macro_rules! query {
    ($name:ident $fields:tt = $number:expr, level: $level:ident $(, is_lookup: $is_lookup:literal)?) => {
        const _: () = {
            use $crate::codec::wire;
            wire! { $name $fields }
        };

        impl $crate::query::QueryHeader for $name {
            const NUMBER: u8 = $number;
            const LEVEL: esker_types::FormatLevel = esker_types::FormatLevel::$level;
            $(const IS_LOOKUP: bool = $is_lookup;)?
        }
    };
}
pub(super) use query;

/// One kind of query: its answer and its handler.
pub trait QuerySpec: QueryHeader + Clone + Send + Sync + 'static {
    /// The bytes that precede its answer. Only released queries have others than their number.
    const ANSWER_TAG: &'static [u8] = &[Self::NUMBER];
    /// Its answer.
    type Answer: Wire + Send;

    /// Answers it from one consistent view of a group's rows.
    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError>;

    /// [`IS_LOOKUP`](QueryHeader::IS_LOOKUP), for kinds of which that depends on their fields.
    fn is_lookup(&self) -> bool {
        Self::IS_LOOKUP
    }

    /// [`LEVEL`](QueryHeader::LEVEL), or the higher one that its values need.
    fn level(&self) -> FormatLevel {
        Self::LEVEL
    }

    /// Writes an answer with its tag.
    fn write_answer(answer: &Self::Answer, w: &mut Writer) {
        answer.write_to(w.raw(Self::ANSWER_TAG));
    }

    /// Reads what [`write_answer`](QuerySpec::write_answer) wrote.
    fn read_answer(r: &mut Reader) -> Result<Self::Answer, Malformed> {
        Self::ANSWER_TAG.iter().try_for_each(|byte| r.tag(*byte))?;
        Wire::read_from(r)
    }
}

/// A query that travels as a [`Query`].
pub trait TypedQuery: QuerySpec + Into<Query> {
    /// Unwraps its answer; none if this is the answer to another kind of query.
    fn take_answer(answer: Answer) -> Option<Self::Answer>;
}

/// Whether no two queries have the same number, apart from the released ones that do.
pub(super) const fn are_distinct(mut numbers: &[u8]) -> bool {
    let mut is_taken = [false; 256];
    while let [number, rest @ ..] = numbers {
        if is_taken[*number as usize] {
            return false;
        }
        is_taken[*number as usize] = !matches!(*number, PAST | UNDO | BATCH);
        numbers = rest;
    }
    true
}

/// Makes the enums of all queries and of their answers.
macro_rules! queries {
    ($($query:ident),+ $(,)?) => {
        use crate::codec::{Malformed, Reader, Writer};
        use crate::rows::{ReadRows, RowsError};
        use bytes::Bytes;
        use esker_types::FormatLevel;

        const _: () = assert!(spec::are_distinct(&[$($query::NUMBER),+]), "two queries have the same number");

        /// A query of any kind, on its way to a replica.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Query {
            $(#[doc = concat!("See [`", stringify!($query), "`].")] $query($query),)+
        }

        /// The answer to the [`Query`] of the same name, on its way back.
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[allow(clippy::large_enum_variant, reason = "the large one answers every GET, which a box would slow down")]
        pub enum Answer {
            $(#[doc = concat!("See [`", stringify!($query), "`].")] $query(<$query as QuerySpec>::Answer),)+
        }

        /// Which kind a [`Query`] is of. The bytes of an answer don't always say.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum QueryKind {
            $(#[doc = concat!("See [`", stringify!($query), "`].")] $query,)+
        }

        impl QueryKind {
            /// All kinds.
            pub const ALL: &[QueryKind] = &[$(QueryKind::$query),+];
        }

        $(
            impl From<$query> for Query {
                fn from(query: $query) -> Query {
                    Query::$query(query)
                }
            }

            impl TypedQuery for $query {
                fn take_answer(answer: Answer) -> Option<Self::Answer> {
                    if let Answer::$query(answer) = answer { Some(answer) } else { None }
                }
            }
        )+

        /// Answers a query of any kind.
        pub fn answer(rows: &dyn ReadRows, query: &Query) -> Result<Answer, RowsError> {
            match query {
                $(Query::$query(query) => query.answer(rows).map(Answer::$query),)+
            }
        }

        impl Query {
            /// Its kind.
            pub fn kind(&self) -> QueryKind {
                match self {
                    $(Query::$query(_) => QueryKind::$query,)+
                }
            }

            /// See [`QuerySpec::is_lookup`].
            pub fn is_lookup(&self) -> bool {
                match self {
                    $(Query::$query(query) => query.is_lookup(),)+
                }
            }

            /// The bytes that are sent.
            pub fn encode(&self) -> Bytes {
                let mut w = Writer::versioned(spec::VERSION);
                match self {
                    $(Query::$query(query) => query.write_to(w.u8($query::NUMBER)),)+
                }
                w.share()
            }

            /// Reads what [`Query::encode`] wrote.
            pub fn decode(bytes: Bytes) -> Result<Query, Malformed> {
                let (mut r, _) = Reader::versioned(bytes, "query", spec::VERSION)?;
                let number = r.u8()?;
                // Of the queries that share a number, at most one accepts the bytes.
                $(if number == $query::NUMBER {
                    let mut r = r.clone();
                    if let Ok(query) = $query::read_from(&mut r) {
                        return r.finish().map(|()| query.into());
                    }
                })+
                Err(r.malformed())
            }
        }

        impl Answer {
            /// The kind of query that it answers.
            pub fn kind(&self) -> QueryKind {
                match self {
                    $(Answer::$query(_) => QueryKind::$query,)+
                }
            }

            /// The bytes that are sent to a node that knows this level.
            pub fn encode(&self, level: FormatLevel) -> Bytes {
                let mut w = Writer::versioned_at(level, spec::VERSION);
                match self {
                    $(Answer::$query(answer) => $query::write_answer(answer, &mut w),)+
                }
                w.share()
            }

            /// Reads what [`Answer::encode`] wrote. The answer to another kind of query is malformed.
            pub fn decode(kind: QueryKind, bytes: Bytes) -> Result<Answer, Malformed> {
                let (mut r, _) = Reader::versioned(bytes, "answer", spec::VERSION)?;
                let answer = match kind {
                    $(QueryKind::$query => $query::read_answer(&mut r).map(Answer::$query),)+
                }?;
                r.finish().map(|()| answer)
            }
        }
    };
}
pub(super) use queries;
