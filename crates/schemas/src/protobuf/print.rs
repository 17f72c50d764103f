//! Prints a file in the layout of Confluent's registry: without comments, and with each kind of statement in its fixed place.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, ServiceDescriptorProto,
    UninterpretedOption,
};

use super::edition::Edition;
use super::names::{nested_name, simple_type_name};
use super::options::{self, Order, in_lines, quoted, written};
use super::parse::{MESSAGE_SET_NUMBER_MAX, ParsedFile};
use crate::limits::SCHEMA_BYTES_MAX;
use crate::{Error, Result};

/// The highest number of a field.
const NUMBER_MAX: i32 = (1 << 29) - 1;

pub(super) fn file(parsed: &ParsedFile, is_normalized: bool) -> Result<String> {
    let file = &parsed.file;
    let mut printer = Printer {
        is_proto3: file.syntax() == "proto3",
        edition: parsed.edition.as_ref(),
        is_normalized,
        path: String::new(),
        depth: 0,
        out: String::new(),
    };
    if let Some(edition) = &parsed.edition {
        printer.line(&format!("edition = \"{}\";", edition.name))?;
    } else if let Some(syntax) = &file.syntax {
        printer.line(&format!("syntax = {};", quoted(syntax.as_bytes())))?;
    }
    if let Some(package) = &file.package {
        printer.line(&format!("package {package};"))?;
    }
    let public = BTreeSet::from_iter(&file.public_dependency);
    // The number is the place of this kind of import.
    let kind = |at, name| match public.contains(&at) {
        _ if parsed.is_option_import(name) => (2, "option "),
        true => (1, "public "),
        false => (0, ""),
    };
    let imports = (0..).zip(&file.dependency);
    let mut imports = Vec::from_iter(imports.map(|(at, name)| (kind(at, name), name)));
    imports.sort_by_key(|it| (it.0, is_normalized.then_some(it.1)));
    printer.section(imports, |printer, ((_, keyword), name)| {
        printer.line(&format!("import {keyword}{};", quoted(name.as_bytes())))
    })?;
    printer.options(written!(file))?;
    let scope = Scope::of(&file.message_type, &file.extension);
    printer.types(&scope, &file.enum_type)?;
    printer.extensions(&file.extension, &scope)?;
    printer.section(&file.service, Printer::service)?;
    Ok(printer.out)
}

/// The messages of a file or of a message.
struct Scope<'a> {
    all: &'a [DescriptorProto],
    /// Those that are written within their field: the entries of maps, and groups.
    implied: BTreeMap<&'a str, &'a DescriptorProto>,
}

impl<'a> Scope<'a> {
    fn of(
        all: &'a [DescriptorProto],
        fields: impl IntoIterator<Item = &'a FieldDescriptorProto>,
    ) -> Scope<'a> {
        let groups = BTreeSet::from_iter(
            fields
                .into_iter()
                .filter(|it| it.r#type() == Type::Group)
                .map(simple_type_name),
        );
        let is_implied = |it: &&DescriptorProto| {
            it.options.as_ref().is_some_and(|it| it.map_entry()) || groups.contains(it.name())
        };
        Scope {
            all,
            implied: all
                .iter()
                .filter(is_implied)
                .map(|it| (it.name(), it))
                .collect(),
        }
    }
}

struct Printer<'a> {
    is_proto3: bool,
    edition: Option<&'a Edition>,
    is_normalized: bool,
    /// The name of the current message or enum, without the package.
    path: String,
    depth: usize,
    out: String,
}

impl Printer<'_> {
    fn line(&mut self, text: &str) -> Result<()> {
        for line in text.split('\n') {
            self.out
                .extend(std::iter::repeat_n("  ", self.depth).chain([line, "\n"]));
            if self.out.len() > SCHEMA_BYTES_MAX {
                return Err(Error::TooLarge(format!(
                    "the formatted schema has more than {SCHEMA_BYTES_MAX} bytes"
                )));
            }
        }
        Ok(())
    }

    /// Statements of one kind, after an empty line unless they are the first.
    fn section<T>(
        &mut self,
        items: impl IntoIterator<Item = T>,
        mut print: impl FnMut(&mut Self, T) -> Result<()>,
    ) -> Result<()> {
        for (at, item) in items.into_iter().enumerate() {
            if at == 0 && !self.out.is_empty() && !self.out.ends_with("{\n") {
                self.out.push('\n');
            }
            print(self, item)?;
        }
        Ok(())
    }

    fn block(&mut self, head: &str, body: &mut dyn FnMut(&mut Self) -> Result<()>) -> Result<()> {
        self.line(&format!("{head} {{"))?;
        let begin = self.out.len();
        self.depth += 1;
        body(self)?;
        self.depth -= 1;
        if self.out.len() > begin {
            return self.line("}");
        }
        self.out.insert(begin - 1, '}');
        Ok(())
    }

    fn assignments(&self, options: &[UninterpretedOption]) -> Result<Vec<String>> {
        let order = if self.is_normalized {
            Order::Normal
        } else {
            Order::Written
        };
        options
            .iter()
            .map(|it| {
                Ok(format!(
                    "{} = {}",
                    options::name(it),
                    options::value(it, order)?
                ))
            })
            .collect()
    }

    fn options(&mut self, options: &[UninterpretedOption]) -> Result<()> {
        self.section(self.assignments(options)?, |printer, it| {
            printer.line(&format!("option {it};"))
        })
    }

    fn types(&mut self, scope: &Scope<'_>, enums: &[EnumDescriptorProto]) -> Result<()> {
        let messages = scope
            .all
            .iter()
            .filter(|it| !scope.implied.contains_key(it.name()));
        self.section(
            messages.map(Ok).chain(enums.iter().map(Err)),
            |printer, it| match it {
                Ok(message) => printer.definition("message", message.name(), &mut |printer| {
                    printer.members(message)
                }),
                Err(choice) => printer.definition("enum", choice.name(), &mut |printer| {
                    printer.constants(choice)
                }),
            },
        )
    }

    fn definition(
        &mut self,
        keyword: &str,
        name: &str,
        body: &mut dyn FnMut(&mut Self) -> Result<()>,
    ) -> Result<()> {
        let path = nested_name(&self.path, name);
        let head = match self.edition.and_then(|it| it.visibility.get(&path)) {
            Some(visibility) => format!("{} {keyword} {name}", visibility.keyword()),
            None => format!("{keyword} {name}"),
        };
        let outer = std::mem::replace(&mut self.path, path);
        self.block(&head, body)?;
        self.path = outer;
        Ok(())
    }

    fn members(&mut self, message: &DescriptorProto) -> Result<()> {
        let max = if options::is_message_set(message) {
            MESSAGE_SET_NUMBER_MAX
        } else {
            NUMBER_MAX
        };
        let ranges = message
            .reserved_range
            .iter()
            .map(|it| range(it.start(), it.end().saturating_sub(1), max));
        self.reserved(ranges.collect(), &message.reserved_name)?;
        self.options(written!(message))?;
        let scope = Scope::of(
            &message.nested_type,
            message.field.iter().chain(&message.extension),
        );
        let (mut plain, mut groups, mut oneofs) =
            (Vec::new(), Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for field in &message.field {
            match field.oneof_index.filter(|_| !field.proto3_optional()) {
                Some(index) => oneofs.entry(index as usize).or_default().push(field),
                None if field.r#type() == Type::Group => groups.push(field),
                None => plain.push(field),
            }
        }
        let mut oneofs = Vec::from_iter(
            oneofs
                .into_iter()
                .filter_map(|(at, fields)| Some((message.oneof_decl.get(at)?, fields))),
        );
        if self.is_normalized {
            oneofs.sort_by_key(|it| it.1[0].number);
        }
        self.section(plain, |printer, it| printer.field(it, &scope))?;
        self.section(oneofs, |printer, (oneof, fields)| {
            printer.block(&format!("oneof {}", oneof.name()), &mut |printer| {
                printer.options(written!(oneof))?;
                printer.section(&fields, |printer, it| printer.field(it, &scope))
            })
        })?;
        self.section(groups, |printer, it| printer.field(it, &scope))?;
        self.section(&message.extension_range, |printer, it| {
            let options = bracketed(&printer.assignments(written!(it))?);
            printer.line(&format!(
                "extensions {}{options};",
                range(it.start(), it.end().saturating_sub(1), max)
            ))
        })?;
        self.types(&scope, &message.enum_type)?;
        self.extensions(&message.extension, &scope)
    }

    fn reserved(&mut self, ranges: Vec<String>, names: &[String]) -> Result<()> {
        let names = Vec::from_iter(names.iter().map(|it| match self.edition {
            Some(_) => it.clone(),
            None => quoted(it.as_bytes()),
        }));
        let per_line = if self.is_normalized { 1 } else { usize::MAX };
        let lines = ranges.chunks(per_line).chain(names.chunks(per_line));
        self.section(lines, |printer, items| {
            printer.line(&format!("reserved {};", items.join(", ")))
        })
    }

    fn field(&mut self, field: &FieldDescriptorProto, scope: &Scope<'_>) -> Result<()> {
        let label = match field.label() {
            Label::Repeated => "repeated ",
            _ if self.edition.is_some() => "",
            Label::Required => "required ",
            Label::Optional
                if field.proto3_optional() || !(self.is_proto3 || field.oneof_index.is_some()) =>
            {
                "optional "
            }
            Label::Optional => "",
        };
        let mut options = self.assignments(written!(field))?;
        options.extend(
            field
                .default_value
                .as_ref()
                .map(|value| match field.r#type {
                    Some(_) if field.r#type() == Type::String => {
                        format!("default = {}", quoted(value.as_bytes()))
                    }
                    Some(_) if field.r#type() == Type::Bytes => format!("default = \"{value}\""),
                    _ => format!("default = {value}"),
                }),
        );
        options.extend(
            field
                .json_name
                .as_ref()
                .map(|it| format!("json_name = {}", quoted(it.as_bytes()))),
        );
        let (name, end) = (
            field.name(),
            format!(" = {}{}", field.number(), bracketed(&options)),
        );
        let is_own = matches!(
            (field.r#type(), field.label()),
            (Type::Group, _) | (Type::Message, Label::Repeated)
        );
        match scope
            .implied
            .get(simple_type_name(field))
            .filter(|_| is_own)
        {
            Some(group) if field.r#type() == Type::Group => self.block(
                &format!("{label}group {}{end}", group.name()),
                &mut |printer| printer.members(group),
            ),
            Some(entry)
                if let [key, value] = &entry.field[..]
                    && is_entry_of(field, entry) =>
            {
                self.line(&format!(
                    "map<{}, {}> {name}{end};",
                    type_name(key),
                    type_name(value)
                ))
            }
            _ => self.line(&format!("{label}{} {name}{end};", type_name(field))),
        }
    }

    fn extensions(&mut self, fields: &[FieldDescriptorProto], scope: &Scope<'_>) -> Result<()> {
        self.section(
            fields.chunk_by(|a, b| a.extendee == b.extendee),
            |printer, fields| {
                let head = format!("extend {}", fields[0].extendee());
                printer.block(&head, &mut |printer| {
                    fields.iter().try_for_each(|it| printer.field(it, scope))
                })
            },
        )
    }

    fn constants(&mut self, choice: &EnumDescriptorProto) -> Result<()> {
        let ranges = choice
            .reserved_range
            .iter()
            .map(|it| range(it.start(), it.end(), i32::MAX));
        self.reserved(ranges.collect(), &choice.reserved_name)?;
        self.options(written!(choice))?;
        self.section(&choice.value, |printer, it| {
            printer.line(&format!(
                "{} = {}{};",
                it.name(),
                it.number(),
                bracketed(&printer.assignments(written!(it))?)
            ))
        })
    }

    fn service(&mut self, service: &ServiceDescriptorProto) -> Result<()> {
        self.block(&format!("service {}", service.name()), &mut |printer| {
            printer.options(written!(service))?;
            printer.section(&service.method, |printer, it| {
                let stream = |is_stream: bool| if is_stream { "stream " } else { "" };
                let (asks, answers) =
                    (stream(it.client_streaming()), stream(it.server_streaming()));
                let head = format!(
                    "rpc {}({asks}{}) returns ({answers}{})",
                    it.name(),
                    it.input_type(),
                    it.output_type()
                );
                match written!(it) {
                    [] => printer.line(&format!("{head};")),
                    options => printer.block(&head, &mut |printer| printer.options(options)),
                }
            })
        })
    }
}

fn bracketed(options: &[String]) -> String {
    match options {
        [] => String::new(),
        [one] => format!(" [{one}]"),
        several => format!(" {}", in_lines('[', several, ']')),
    }
}

fn range(first: i32, last: i32, max: i32) -> String {
    match last {
        _ if last == first => first.to_string(),
        _ if last == max => format!("{first} to max"),
        _ => format!("{first} to {last}"),
    }
}

fn type_name(field: &FieldDescriptorProto) -> String {
    field.type_name.clone().unwrap_or_else(|| {
        field
            .r#type()
            .as_str_name()
            .trim_start_matches("TYPE_")
            .to_lowercase()
    })
}

/// True if `map<K, V>` is short for this field with this message.
pub(super) fn is_entry_of(field: &FieldDescriptorProto, entry: &DescriptorProto) -> bool {
    field.r#type() == Type::Message
        && entry.name().strip_suffix("Entry") == Some(&in_camel_case(field.name(), true))
}

pub(super) fn in_camel_case(name: &str, mut is_upper: bool) -> String {
    let letter = |it: char| {
        let letter = if is_upper {
            it.to_ascii_uppercase()
        } else {
            it
        };
        is_upper = it == '_';
        (!is_upper).then_some(letter)
    };
    name.chars().filter_map(letter).collect()
}
