//! Records: their message, and the way to JSON and back.

use prost_reflect::prost::Message;
use prost_reflect::{DynamicMessage, MessageDescriptor};

use super::weigh::{MESSAGE_BYTES, Weight};
use super::{Protobuf, from_json, indexes, to_json};
use crate::json::Json;
use crate::limits::Budget;
use crate::wire::{Framed, put_indexes};
use crate::{Error, Result, Style, invalid, short};

impl Protobuf {
    pub(crate) fn decode(&self, framed: &Framed<'_>, style: Style, room: usize) -> Result<String> {
        let mut weight = Weight::default();
        let message = self.read(framed, &mut weight)?;
        to_json::text(&message, weight, style, room)
    }

    pub(crate) fn check(&self, framed: &Framed<'_>, budget: &mut Budget) -> Result<()> {
        let mut weight = Weight::default();
        self.read(framed, &mut weight)?;
        budget.spend(1 + weight.bytes / MESSAGE_BYTES)
    }

    /// Accepts a record that fits any of the messages that its indexes can mean.
    pub(crate) fn check_any_reading(&self, framed: &Framed<'_>, budget: &mut Budget) -> Result<()> {
        let misfit = match self.check(framed, budget) {
            Err(misfit @ Error::Invalid(_)) => misfit,
            checked => return checked,
        };
        let (indexes, bytes) = framed.message()?;
        let (pool, tried) = (
            self.linked.parent_pool(),
            indexes::name_at(&self.written.file, &indexes),
        );
        // All readings share one weight, which limits their time.
        let mut weight = Weight::default();
        let fits = self
            .message_names(&indexes)
            .iter()
            .filter(|name| Some(*name) != tried.as_ref())
            .filter_map(|name| pool.get_message_by_name(name))
            .any(|message| weight.decode(message, bytes, 0).is_ok());
        budget.spend(weight.bytes / MESSAGE_BYTES)?;
        if fits { Ok(()) } else { Err(misfit) }
    }

    pub(crate) fn message_names(&self, indexes: &[usize]) -> Vec<String> {
        indexes::possible_names(&self.written.file, indexes)
    }

    fn read(&self, framed: &Framed<'_>, weight: &mut Weight) -> Result<DynamicMessage> {
        let (indexes, bytes) = framed.message()?;
        let found = indexes::name_at(&self.written.file, &indexes)
            .and_then(|name| self.linked.parent_pool().get_message_by_name(&name))
            .ok_or_else(|| {
                invalid("its message indexes do not refer to a message in the schema")
            })?;
        weight.decode(found, bytes, 0)
    }

    pub(crate) fn encode(
        &self,
        value: &Json,
        name: Option<&str>,
        bytes: &mut Vec<u8>,
    ) -> Result<()> {
        let message = self.message(name)?;
        // The path has the number of a field of the descriptor before each index.
        put_indexes(
            &Vec::from_iter(
                message
                    .path()
                    .iter()
                    .skip(1)
                    .step_by(2)
                    .map(|it| *it as usize),
            ),
            bytes,
        );
        from_json::message(&message, value)?
            .encode(bytes)
            .map_err(invalid)
    }

    fn message(&self, name: Option<&str>) -> Result<MessageDescriptor> {
        let Some(name) = name else {
            return self
                .linked
                .messages()
                .next()
                .ok_or_else(|| invalid("the schema has no message"));
        };
        let names = [
            name.to_owned(),
            format!("{}.{name}", self.linked.package_name()),
        ];
        let mut found = names
            .iter()
            .filter_map(|it| self.linked.parent_pool().get_message_by_name(it));
        found
            .find(|it| it.parent_file() == self.linked && !it.is_map_entry())
            .ok_or_else(|| invalid(format_args!("the schema has no message {}", short(name))))
    }
}
