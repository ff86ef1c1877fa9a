//! What every kind of command says about itself.
//!
//! A new kind is a payload with its `command!`, its name in its family and a handler in `apply`.

use super::{CommandBody, Fields};
use crate::apply::{Applied, Context, refuse};
use crate::codec::{Malformed, Reader, Wire, Writer};
use crate::outcome::Refusal;
use esker_types::{DataId, FormatLevel, GroupId};

/// The groups that take a kind of command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Every group.
    AnyGroup,
    /// Group 0 alone, which has the directory and the topology.
    DirectoryGroup,
}

/// One kind of command: what it carries, its bytes in the log, and its handler.
pub(crate) trait Payload: Wire + Into<CommandBody> {
    /// Its number in logs, which is never given out again.
    const NUMBER: u8;
    /// Its number if it has fields that level 3 added to it and that are not as if they weren't there. 0 if none were added.
    const EXTENDED_NUMBER: u8 = 0;
    /// Its number if it is about encrypted data, which level 4 added. 0 if it never is.
    const ENCRYPTED_NUMBER: u8 = 0;
    /// The level that introduced it.
    const LEVEL: FormatLevel = FormatLevel::One;
    /// The groups that take it.
    const SCOPE: Scope = Scope::AnyGroup;
    /// Whether the index grows by it as far as a client decides, so that a nearly full disk refuses it. Commands that free
    /// space, or finish what was begun, are let through to the reserve that the log keeps for them.
    const ADDS_DATA: bool;

    /// Writes the fields of its `wire!`, then those that its extended or encrypted number adds.
    fn write(&self, w: &mut Writer) {
        self.write_to(w);
    }

    /// Reads it with the fields that level 3 added.
    fn read_extended(r: &mut Reader) -> Result<Self, Malformed> {
        Err(r.malformed())
    }

    /// Whether it needs the fields that level 3 added to it.
    fn is_extended(&self) -> bool {
        false
    }

    /// Reads all fields, of which those about encryption come last.
    fn read_encrypted(r: &mut Reader) -> Result<Self, Malformed> {
        Err(r.malformed())
    }

    /// Whether it needs its fields about encryption.
    fn is_encrypted(&self) -> bool {
        false
    }

    /// Its optional fields that are set. New fields go here, not under another number; a command with any needs level 5.
    fn fields(&self) -> Fields {
        Fields::default()
    }

    /// Sets the optional field with this tag. An unknown tag is an error.
    fn read_field(&mut self, _tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        Err(r.malformed())
    }

    /// Does what it says.
    fn apply(&self, context: &mut Context<'_>) -> Applied;

    /// [`ADDS_DATA`](Payload::ADDS_DATA), for kinds of which that depends on what they carry.
    fn adds_data(&self) -> bool {
        Self::ADDS_DATA
    }

    /// The lowest level of a group that knows it as it is. At lower ones it is refused, and must not get into the log.
    fn level(&self) -> FormatLevel {
        let of_fields = if self.is_encrypted() {
            FormatLevel::Four
        } else if self.is_extended() {
            FormatLevel::Three
        } else {
            FormatLevel::One
        };
        Self::LEVEL.max(of_fields).max(self.checksum_level().unwrap_or_default())
    }

    /// The level that its checksums need, if it has any.
    fn checksum_level(&self) -> Option<FormatLevel> {
        None
    }

    /// Stored data that no earlier command named, with its length in bytes. If the command is refused, nobody will ever use
    /// it: it is garbage from then on.
    fn new_data(&self) -> Vec<(DataId, u64)> {
        Vec::new()
    }
}

/// Declares a command: its fields as for `wire!`, the constants of its [`Payload`], and its handler, which takes the
/// context and the command. A command that overrides a method of [`Payload`] has a `wire!` and an `impl` instead.
macro_rules! command {
    (
        $name:ident $fields:tt = $number:literal,
        level: $level:ident, $(scope: $scope:ident,)? adds_data: $adds_data:literal => $handler:expr
    ) => {
        const _: () = {
            use $crate::codec::wire;
            wire! { $name $fields }
        };

        impl $crate::command::family::Payload for $name {
            const NUMBER: u8 = $number;
            const LEVEL: esker_types::FormatLevel = esker_types::FormatLevel::$level;
            $(const SCOPE: $crate::command::family::Scope = $crate::command::family::Scope::$scope;)?
            const ADDS_DATA: bool = $adds_data;

            fn apply(&self, context: &mut $crate::apply::Context<'_>) -> $crate::apply::Applied {
                let handler: fn(&mut $crate::apply::Context<'_>, &Self) -> $crate::apply::Applied = $handler;
                handler(context, self)
            }
        }
    };
}
pub(super) use command;

/// In an `impl Payload`, writes and reads the fields that follow those of its `wire!` under its extended number.
///
/// - `Some(a)`: the value of one `Option`. The command is extended if that is set.
/// - `a, b`: these fields, if its [`is_extended`](Payload::is_extended) says so.
/// - `a, b; then a.encryption`: also the encryption of the attachments `a`, under its encrypted number.
macro_rules! extended_fields {
    (Some($field:ident)) => {
        fn write(&self, w: &mut $crate::codec::Writer) {
            w.put(self);
            if let Some(value) = &self.$field {
                w.put(value);
            }
        }

        fn read_extended(r: &mut $crate::codec::Reader) -> Result<Self, $crate::codec::Malformed> {
            let base: Self = r.get()?;
            Ok(Self { $field: Some(r.get()?), ..base })
        }

        fn is_extended(&self) -> bool {
            self.$field.is_some()
        }
    };
    ($($field:ident),+ $(; then $attachments:ident.encryption)?) => {
        fn write(&self, w: &mut $crate::codec::Writer) {
            w.put(self);
            if self.is_extended() {
                $(w.put(&self.$field);)+
                $(self.$attachments.write_encryption(w);)?
            }
        }

        fn read_extended(r: &mut $crate::codec::Reader) -> Result<Self, $crate::codec::Malformed> {
            let base: Self = r.get()?;
            Ok(Self { $($field: r.get()?,)+ ..base })
        }

        $(
            fn read_encrypted(r: &mut $crate::codec::Reader) -> Result<Self, $crate::codec::Malformed> {
                let mut command = Self::read_extended(r)?;
                command.$attachments.read_encryption(r)?;
                Ok(command)
            }

            fn is_encrypted(&self) -> bool {
                self.$attachments.encryption.is_some()
            }
        )?
    };
}
pub(super) use extended_fields;

/// Applies a command where it belongs.
pub(super) fn run<P: Payload>(payload: &P, context: &mut Context<'_>) -> Applied {
    if P::SCOPE == Scope::DirectoryGroup && context.group_id != GroupId::DIRECTORY {
        refuse!(Refusal::Malformed);
    }
    payload.apply(context)
}

/// Makes a family's enum of its payloads, each of which becomes a [`CommandBody`] by `into`.
macro_rules! family {
    ($(#[$doc:meta])* $body:ident($family:ident): $($payload:ident),+ $(,)?) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum $family {
            $(
                #[doc = concat!("See [`", stringify!($payload), "`](type@", stringify!($payload), ").")]
                $payload($payload),
            )+
        }

        $(
            impl From<$payload> for CommandBody {
                fn from(payload: $payload) -> CommandBody {
                    CommandBody::$body($family::$payload(payload))
                }
            }
        )+

        impl $family {
            /// The command with this number; none if it is of another family.
            pub(super) fn read(r: &mut $crate::codec::Reader, number: u8) -> Result<Option<CommandBody>, $crate::codec::Malformed> {
                match number {
                    0 => Ok(None),
                    $($payload::NUMBER => r.get::<$payload>().map(|payload| Some(payload.into())),)+
                    $(
                        number if number == $payload::EXTENDED_NUMBER => match $payload::read_extended(r)? {
                            // It would have two encodings.
                            payload if !payload.is_extended() => Err(r.malformed()),
                            payload => Ok(Some(payload.into())),
                        },
                    )+
                    $(number if number == $payload::ENCRYPTED_NUMBER => {
                        $payload::read_encrypted(r).map(|payload| Some(payload.into()))
                    })+
                    _ => Ok(None),
                }
            }

            pub(super) fn write(&self, w: &mut $crate::codec::Writer) {
                match self {
                    $($family::$payload(payload) if payload.is_encrypted() => {
                        payload.write(w.u8($payload::ENCRYPTED_NUMBER));
                    })+
                    $($family::$payload(payload) if payload.is_extended() => {
                        payload.write(w.u8($payload::EXTENDED_NUMBER));
                    })+
                    $($family::$payload(payload) => payload.write(w.u8($payload::NUMBER)),)+
                }
            }

            pub(super) fn fields(&self) -> $crate::command::Fields {
                match self {
                    $($family::$payload(payload) => payload.fields(),)+
                }
            }

            pub(super) fn read_field(&mut self, tag: u8, r: &mut $crate::codec::Reader) -> Result<(), $crate::codec::Malformed> {
                match self {
                    $($family::$payload(payload) => payload.read_field(tag, r),)+
                }
            }

            pub(super) fn apply(&self, context: &mut $crate::apply::Context<'_>) -> $crate::apply::Applied {
                match self {
                    $($family::$payload(payload) => $crate::command::family::run(payload, context),)+
                }
            }

            pub(super) fn level(&self) -> esker_types::FormatLevel {
                match self {
                    $($family::$payload(payload) => payload.level(),)+
                }
            }

            pub(super) fn new_data(&self) -> Vec<(esker_types::DataId, u64)> {
                match self {
                    $($family::$payload(payload) => payload.new_data(),)+
                }
            }

            pub(super) fn adds_data(&self) -> bool {
                match self {
                    $($family::$payload(payload) => payload.adds_data(),)+
                }
            }
        }
    };
}
pub(super) use family;
