//! What a file with an edition declares that the descriptor types of `prost` cannot hold. Its features are options, and are
//! resolved in [`features`](super::features).

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::{DynamicMessage, Value};

use super::names::nested_name;
use crate::{Result, invalid, short};

/// The supported editions: their names in source, and their numbers in descriptors.
const EDITIONS: [(&str, i32); 3] = [("2023", 1000), ("2024", EDITION_2024), ("2026", 1002)];
const EDITION_2024: i32 = 1001;

#[derive(Clone)]
pub(super) struct Edition {
    pub name: &'static str,
    number: i32,
    /// The imports that provide only options. They are also among the dependencies of the parsed file.
    pub option_imports: BTreeSet<String>,
    /// The messages and enums that declare a visibility, by their names without the package.
    pub visibility: BTreeMap<String, Visibility>,
}

/// The discriminants are those of `google.protobuf.SymbolVisibility`.
#[derive(Clone, Copy)]
pub(super) enum Visibility {
    Local = 1,
    Export = 2,
}

impl Visibility {
    const ALL: [Visibility; 2] = [Visibility::Local, Visibility::Export];

    pub(super) fn by_keyword(word: &str) -> Option<Visibility> {
        Visibility::ALL.into_iter().find(|it| it.keyword() == word)
    }

    pub(super) fn keyword(self) -> &'static str {
        match self {
            Visibility::Local => "local",
            Visibility::Export => "export",
        }
    }
}

impl Edition {
    pub(super) fn by_name(name: &str) -> Result<Edition> {
        Edition::new(EDITIONS.into_iter().find(|it| it.0 == name), short(name))
    }

    fn new(known: Option<(&'static str, i32)>, requested: &str) -> Result<Edition> {
        let (name, number) = known.ok_or_else(|| {
            invalid(format_args!(
                "the edition {requested} is not supported: use \"2023\", \"2024\" or \"2026\""
            ))
        })?;
        Ok(Edition {
            name,
            number,
            option_imports: BTreeSet::new(),
            visibility: BTreeMap::new(),
        })
    }

    pub(super) fn is_2024_or_later(&self) -> bool {
        self.number >= EDITION_2024
    }

    /// Reads the edition of a file's descriptor. `None` for proto2 and proto3.
    pub(super) fn of_descriptor(file: &mut DynamicMessage) -> Result<Option<Edition>> {
        if text_of(file, "syntax") != "editions" {
            return Ok(None);
        }
        let number = enum_of(file, "edition");
        let known = EDITIONS.into_iter().find(|it| it.1 == number);
        let mut edition = Edition::new(known, &format!("with the number {number}"))?;
        let imports = file.get_field_by_name("option_dependency");
        let imports = imports.iter().filter_map(|it| it.as_list()).flatten();
        edition.option_imports = imports
            .filter_map(|it| Some(it.as_str()?.to_owned()))
            .collect();
        each_type(file, "", &mut |path, it| {
            let number = enum_of(it, "visibility");
            if let Some(found) = Visibility::ALL.into_iter().find(|it| *it as i32 == number) {
                edition.visibility.insert(path.to_owned(), found);
            }
        });
        Ok(Some(edition))
    }

    /// The reverse of [`Edition::of_descriptor`].
    pub(super) fn write_to(&self, file: &mut DynamicMessage) {
        let imports = self.option_imports.iter().cloned().map(Value::String);
        file.set_field_by_name("syntax", Value::String("editions".to_owned()));
        file.set_field_by_name("edition", Value::EnumNumber(self.number));
        file.set_field_by_name("option_dependency", Value::List(imports.collect()));
        each_type(file, "", &mut |path, it| {
            if let Some(visibility) = self.visibility.get(path) {
                it.set_field_by_name("visibility", Value::EnumNumber(*visibility as i32));
            }
        });
    }
}

/// Visits the descriptors of all messages and enums. The decoder has bounded the depth.
fn each_type(
    parent: &mut DynamicMessage,
    scope: &str,
    visit: &mut dyn FnMut(&str, &mut DynamicMessage),
) {
    for (field, value) in parent.fields_mut() {
        if !["message_type", "nested_type", "enum_type"].contains(&field.name()) {
            continue;
        }
        let items = value.as_list_mut().into_iter().flatten();
        for item in items.filter_map(Value::as_message_mut) {
            let path = nested_name(scope, &text_of(item, "name"));
            visit(&path, item);
            each_type(item, &path, visit);
        }
    }
}

fn text_of(message: &DynamicMessage, field: &str) -> String {
    let value = message.get_field_by_name(field);
    value
        .and_then(|it| it.as_str().map(str::to_owned))
        .unwrap_or_default()
}

fn enum_of(message: &DynamicMessage, field: &str) -> i32 {
    let value = message.get_field_by_name(field);
    value.and_then(|it| it.as_enum_number()).unwrap_or_default()
}
