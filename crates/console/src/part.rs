//! The key or the value of a record, and how it names its schema.

use ringlog_client::admin::letters::Stored;
use ringlog_schemas::wire::{Framed, KEY_HEADER, SchemaName, VALUE_HEADER};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Key,
    Value,
}

impl Part {
    pub(super) fn bytes(self, record: &Stored) -> Option<&[u8]> {
        [&record.key, &record.value][self as usize].as_deref()
    }

    /// The subject of this part in the default context, by Confluent's default naming strategy.
    pub(super) fn subject(self, topic: &str) -> String {
        format!("{topic}-{}", ["key", "value"][self as usize])
    }

    /// The name of the header that can name the schema of this part.
    pub(super) fn header(self) -> &'static [u8] {
        [KEY_HEADER, VALUE_HEADER][self as usize]
    }

    pub(super) fn framed(self, record: &Stored) -> Option<Framed<'_>> {
        let header = record.headers.iter().rfind(|it| it.0 == self.header());
        Part::frame(self.bytes(record)?, header.and_then(|it| it.1.as_deref()))
    }

    pub(super) fn frame<'a>(bytes: &'a [u8], header: Option<&'a [u8]>) -> Option<Framed<'a>> {
        let framed = Framed::of(bytes, header);
        // Small binary numbers begin with zeros, and must not cause a reading of the registry's topic.
        framed.filter(|it| !matches!(it.schema, SchemaName::Id(..=0)))
    }
}
