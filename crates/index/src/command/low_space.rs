//! Commands that a leader took while its disk was below the reserve (undo 3).
//!
//! Replicas can't look at their own disks while they apply, or their rows would differ. So the leader's finding is in the log.

use super::CommandBody;
use super::family::{Payload, family};
use crate::apply::past::Traces;
use crate::apply::{Applied, Context};
use crate::codec::{Malformed, Reader, Writer};
use crate::rows::Rows;
use esker_types::{DataId, FormatLevel};

family! {
    /// What a leader puts around other commands. No command has one of these inside.
    LowSpace(LowSpaceCommand): WithoutTraces,
}

/// Carries out a command without remembering the versions that it removes, so that deleting frees space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WithoutTraces {
    command: Box<CommandBody>,
}

impl WithoutTraces {
    /// The command, to be carried out without traces.
    pub fn new(command: CommandBody) -> WithoutTraces {
        match command {
            CommandBody::LowSpace(LowSpaceCommand::WithoutTraces(already)) => already,
            command => WithoutTraces { command: Box::new(command) },
        }
    }
}

impl Payload for WithoutTraces {
    const NUMBER: u8 = 124;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        self.command.write(w);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let number = r.u8()?;
        CommandBody::read_as_proposed(r, number).map(WithoutTraces::new)
    }

    fn apply<R: Rows + ?Sized>(&self, context: &mut Context<'_, R>) -> Applied {
        context.traces = Traces::Omitted;
        self.command.apply(context)
    }

    fn adds_data(&self) -> bool {
        self.command.adds_data()
    }

    fn level(&self) -> FormatLevel {
        self.command.level().max(FormatLevel::Four)
    }

    fn new_data(&self) -> Vec<(DataId, u64)> {
        self.command.new_data()
    }
}
