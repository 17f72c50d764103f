//! Finds the imports that a stored file lacks. Other registries have accepted a type without its import.

use std::collections::BTreeSet;

use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
};

use super::names::nested_name;

/// The files in `pool`, or else the built-in files, that define the types which `file` uses but cannot see.
pub(super) fn missing(
    file: &FileDescriptorProto,
    pool: &DescriptorPool,
    built_in: fn() -> &'static DescriptorPool,
) -> BTreeSet<String> {
    let mut names = TypeNames::default();
    names.add_types(file.package(), &file.message_type, &file.enum_type);
    names.add_fields(file.package(), &file.extension);
    let methods = file.service.iter().flat_map(|it| &it.method);
    let used = methods.flat_map(|it| [it.input_type(), it.output_type()]);
    names.used.push((file.package().to_owned(), used.collect()));
    let imported = BTreeSet::from_iter(&file.dependency);
    let is_visible = |name: String| {
        names.defined.contains(&name)
            || file_of(pool, &name).is_some_and(|it| imported.contains(&it))
    };
    let mut missing = BTreeSet::new();
    for (scope, used) in &names.used {
        for name in used
            .iter()
            .filter(|it| !meanings(scope, it).any(is_visible))
        {
            let find = |pool| meanings(scope, name).find_map(|it| file_of(pool, &it));
            missing.extend(find(pool).or_else(|| find(built_in())));
        }
    }
    missing
}

/// The full names that a name can mean in a scope, the innermost first.
fn meanings<'a>(scope: &'a str, name: &'a str) -> impl Iterator<Item = String> + 'a {
    let (scope, name) = name.strip_prefix('.').map_or((scope, name), |it| ("", it));
    let outer = |it: &&'a str| (!it.is_empty()).then(|| it.rsplit_once('.').unwrap_or_default().0);
    std::iter::successors(Some(scope), outer).map(move |it| nested_name(it, name))
}

fn file_of(pool: &DescriptorPool, name: &str) -> Option<String> {
    let message = pool.get_message_by_name(name).map(|it| it.parent_file());
    let file = message.or_else(|| Some(pool.get_enum_by_name(name)?.parent_file()))?;
    Some(file.name().to_owned())
}

#[derive(Default)]
struct TypeNames<'a> {
    defined: BTreeSet<String>,
    /// Each scope with the names that are used in it.
    used: Vec<(String, BTreeSet<&'a str>)>,
}

impl<'a> TypeNames<'a> {
    /// The parser has bounded the depth.
    fn add_types(
        &mut self,
        scope: &str,
        messages: &'a [DescriptorProto],
        enums: &[EnumDescriptorProto],
    ) {
        let enums = enums.iter().map(|it| nested_name(scope, it.name()));
        self.defined.extend(enums);
        for message in messages {
            let name = nested_name(scope, message.name());
            self.add_fields(&name, message.field.iter().chain(&message.extension));
            self.add_types(&name, &message.nested_type, &message.enum_type);
            self.defined.insert(name);
        }
    }

    fn add_fields(
        &mut self,
        scope: &str,
        fields: impl IntoIterator<Item = &'a FieldDescriptorProto>,
    ) {
        let names = fields
            .into_iter()
            .flat_map(|it| [&it.type_name, &it.extendee]);
        let names = names.filter_map(Option::as_deref).collect();
        self.used.push((scope.to_owned(), names));
    }
}
