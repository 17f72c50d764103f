//! Whether a reader of one file understands the messages of another. Fields match by their numbers, so names may change.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use prost_reflect::{Cardinality, FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor};

use super::Protobuf;
use crate::Result;
use crate::findings::{Findings, Roles};

impl Protobuf {
    pub(crate) fn compare(&self, writer: &Protobuf, findings: &mut Findings<'_>) -> Result<()> {
        let (ours, theirs) = (&self.linked, &writer.linked);
        if ours.package_name() != theirs.package_name() {
            let [ours, theirs] = [ours, theirs].map(|it| {
                Some(it.package_name())
                    .filter(|it| !it.is_empty())
                    .unwrap_or("missing")
            });
            findings.differ("PACKAGE_CHANGED", "the package", ours, theirs);
            return Ok(());
        }
        // The messages of the writer's file, and then those of its references that their fields lead to.
        let mut own = VecDeque::from_iter(theirs.messages());
        let (mut open, mut seen) = (VecDeque::new(), BTreeSet::new());
        while let Some(written) = own.pop_front() {
            let Some(read) = ours.parent_pool().get_message_by_name(written.full_name()) else {
                let Roles { reader, writer } = findings.roles;
                findings.enter(written.full_name());
                findings.add(
                    "MESSAGE_REMOVED",
                    format_args!("{writer} has this message, but {reader} lacks it"),
                );
                findings.path.pop();
                continue;
            };
            own.extend(written.child_messages().filter(|it| !it.is_map_entry()));
            open.push_back((read, written));
        }
        while let Some((read, written)) = open.pop_front() {
            if seen.insert([&read, &written].map(|it| it.full_name().to_owned())) {
                findings
                    .budget
                    .spend(8 + 16 * (read.fields().len() + written.fields().len()))?;
                findings.enter(written.full_name());
                compare_fields(&read, &written, findings, &mut open);
                findings.path.pop();
            }
        }
        Ok(())
    }
}

/// The pairs of a reader's and a writer's message that are still to be compared.
type Open = VecDeque<(MessageDescriptor, MessageDescriptor)>;

fn compare_fields(
    read: &MessageDescriptor,
    written: &MessageDescriptor,
    findings: &mut Findings<'_>,
    open: &mut Open,
) {
    let Roles { reader, writer } = findings.roles;
    let oneofs = BTreeSet::from_iter(read.oneofs().map(|it| it.name().to_owned()));
    for theirs in written.fields() {
        findings.enter(theirs.name());
        let (ours, number) = (read.get_field(theirs.number()), theirs.number());
        match (&ours, oneof(&theirs)) {
            (Some(ours), _) => compare_field(ours, &theirs, findings, open),
            (None, _) if theirs.cardinality() == Cardinality::Required => {
                findings.add(
                    "REQUIRED_FIELD_REMOVED",
                    format_args!("{writer} requires field {number}, but {reader} lacks it"),
                );
            }
            _ => {}
        }
        let kept = oneof(&theirs).filter(|old| oneofs.contains(old.name()));
        if let Some(old) = kept.filter(|old| {
            ours.as_ref()
                .and_then(oneof)
                .is_none_or(|it| it.name() != old.name())
        }) {
            let why = format_args!(
                "field {number} belongs to the oneof {} in {writer}, but not in {reader}",
                old.name()
            );
            findings.add("ONEOF_FIELD_REMOVED", why);
        }
        findings.path.pop();
    }
    // By the reader's oneof, the writer's fields in it that were in no oneof, and the number of the others.
    let mut joined = BTreeMap::<String, (Vec<String>, usize)>::new();
    for ours in read.fields() {
        match (written.get_field(ours.number()), oneof(&ours)) {
            (None, _) if ours.cardinality() == Cardinality::Required => {
                findings.enter(ours.name());
                findings.add(
                    "REQUIRED_FIELD_ADDED",
                    format_args!(
                        "{reader} requires field {}, but {writer} lacks it",
                        ours.number()
                    ),
                );
                findings.path.pop();
            }
            (Some(theirs), Some(new)) => {
                let (moved, stayed) = joined.entry(new.name().to_owned()).or_default();
                match oneof(&theirs) {
                    Some(_) => *stayed += 1,
                    None => moved.push(ours.name().to_owned()),
                }
            }
            _ => {}
        }
    }
    for (name, (moved, stayed)) in joined {
        let (code, others) = match &moved[..] {
            [_, second, ..] => ("MULTIPLE_FIELDS_MOVED_TO_ONEOF", second.as_str()),
            [_] if stayed > 0 => ("FIELD_MOVED_TO_EXISTING_ONEOF", "its other fields"),
            _ => continue,
        };
        findings.enter(&moved[0]);
        findings.add(code, format_args!("the field is in the oneof {name} in {reader}, but {writer} can set it together with {others}"));
        findings.path.pop();
    }
}

fn compare_field(
    ours: &FieldDescriptor,
    theirs: &FieldDescriptor,
    findings: &mut Findings<'_>,
    open: &mut Open,
) {
    let what = format!("the type of field {}", ours.number());
    let code = match (ours.kind(), theirs.kind()) {
        (Kind::Message(a), Kind::Message(b)) if ours.is_map() && theirs.is_map() => {
            compare_field(
                &a.map_entry_key_field(),
                &b.map_entry_key_field(),
                findings,
                open,
            );
            // A value is no map, so this ends.
            let (a, b) = (a.map_entry_value_field(), b.map_entry_value_field());
            return compare_field(&a, &b, findings, open);
        }
        (Kind::Message(a), Kind::Message(b))
            if name_in_package(&a) == name_in_package(&b)
                && ours.is_group() == theirs.is_group() =>
        {
            open.push_back((a, b));
            None
        }
        (Kind::Message(_), Kind::Message(_)) if ours.is_map() == theirs.is_map() => {
            Some("FIELD_NAMED_TYPE_CHANGED")
        }
        (Kind::Message(_), _) | (_, Kind::Message(_)) => Some("FIELD_KIND_CHANGED"),
        (a, b) => (encoding(&a) != encoding(&b)).then_some("FIELD_SCALAR_KIND_CHANGED"),
    };
    if let Some(code) = code {
        findings.differ(code, &what, type_name(ours), type_name(theirs));
    } else if ours.is_list() != theirs.is_list()
        && encoding(&ours.kind()).is_some_and(|it| it != Encoding::Bytes)
    {
        // Packed numbers look like bytes to a reader that expects one.
        let label = |it: &FieldDescriptor| if it.is_list() { "repeated" } else { "single" };
        findings.differ(
            "FIELD_NUMERIC_LABEL_CHANGED",
            &format!("field {}", ours.number()),
            label(ours),
            label(theirs),
        );
    }
}

/// An imported message may move to another package. Its fields are then compared as usual.
fn name_in_package(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

/// A real one: `optional` in proto3 is a oneof, too.
fn oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    field.containing_oneof().filter(|it| !it.is_synthetic())
}

/// Scalars with the same encoding may replace each other.
#[derive(PartialEq)]
enum Encoding {
    Varint,
    Zigzag,
    Bytes,
    Fixed32,
    Fixed64,
    Float,
    Double,
}

fn encoding(kind: &Kind) -> Option<Encoding> {
    Some(match kind {
        Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => {
            Encoding::Varint
        }
        Kind::Sint32 | Kind::Sint64 => Encoding::Zigzag,
        Kind::String | Kind::Bytes => Encoding::Bytes,
        Kind::Fixed32 | Kind::Sfixed32 => Encoding::Fixed32,
        Kind::Fixed64 | Kind::Sfixed64 => Encoding::Fixed64,
        Kind::Float => Encoding::Float,
        Kind::Double => Encoding::Double,
        Kind::Message(_) => return None,
    })
}

fn type_name(field: &FieldDescriptor) -> String {
    if field.is_map() {
        "a map".to_owned()
    } else if field.is_group() {
        format!("{:?} (delimited)", field.kind())
    } else {
        format!("{:?}", field.kind())
    }
}
