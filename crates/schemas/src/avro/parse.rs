//! Reads a schema. Names are checked only in new ones.
//!
//! Namespaces and the defaults of fields are not checked. Confluent's registry has taken wrong ones for years, and their subjects
//! need further versions.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use indexmap::{IndexMap, IndexSet};

use super::logical::Logical;
use super::{Avro, Field, Kind, Name, Type, TypeId, split};
use crate::json::{Json, Object};
use crate::limits::{ALL_NAMES_BYTES_MAX, check_name_length};
use crate::{Error, Import, Origin, Result, invalid, short};

const KEYS_OF_TYPES: [&str; 10] = [
    "aliases",
    "doc",
    "fields",
    "items",
    "name",
    "namespace",
    "size",
    "symbols",
    "type",
    "values",
];
const KEYS_OF_FIELDS: [&str; 6] = ["aliases", "default", "doc", "name", "order", "type"];

impl Avro {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Avro> {
        let mut parser = Parser::default();
        for import in imports {
            let parsed = parser.document(import.text);
            parsed
                .map_err(|why| why.within(format_args!("the reference {}", short(import.name))))?;
        }
        parser.is_strict = origin == Origin::New;
        let own_from = parser.types.len();
        parser.own_from = own_from;
        let root = parser.document(text)?;
        Ok(Avro {
            logical: parser.types.iter().map(Logical::of).collect(),
            types: parser.types,
            root,
            own_from,
        })
    }
}

#[derive(Default)]
struct Parser {
    types: Vec<Type>,
    defined: HashMap<String, TypeId>,
    /// Names that are used before their definition.
    awaited: BTreeMap<String, TypeId>,
    own_from: TypeId,
    is_strict: bool,
    /// Of all full names so far.
    name_bytes: usize,
}

impl Parser {
    fn document(&mut self, text: &str) -> Result<TypeId> {
        let root = self.any(&Json::parse_with_comments(text)?, "")?;
        match self.awaited.first_key_value() {
            Some((name, _)) => Err(invalid(format_args!(
                "the type {name} is neither defined nor among the references"
            ))),
            None => Ok(root),
        }
    }

    /// The parser of JSON has bounded the depth.
    fn any(&mut self, schema: &Json, namespace: &str) -> Result<TypeId> {
        let object = match schema {
            Json::String(name) => return self.by_name(name, namespace),
            Json::Array(branches) => return self.union(branches, namespace),
            Json::Object(object) => object,
            other => {
                return Err(invalid(format_args!(
                    "a type must be a name, an array or an object, not {}",
                    other.brief()
                )));
            }
        };
        let kind = match text(object, "type")? {
            "array" => Kind::Array(self.any(required(object, "items")?, namespace)?),
            "map" => Kind::Map(self.any(required(object, "values")?, namespace)?),
            word @ ("record" | "error" | "enum" | "fixed") => {
                return self.define(word, object, namespace);
            }
            word => Kind::primitive(word).ok_or_else(|| {
                let known = "a primitive type, record, enum, array, map or fixed";
                invalid(format_args!(
                    "\"type\" is {}, but in an object it must be {known}",
                    short(word)
                ))
            })?,
        };
        Ok(self.add(kind, None, other_keys(object, &KEYS_OF_TYPES)))
    }

    fn add(&mut self, kind: Kind, name: Option<Name>, properties: Object) -> TypeId {
        self.types.push(Type {
            kind,
            name: name.map(Box::new),
            properties,
        });
        self.types.len() - 1
    }

    fn by_name(&mut self, name: &str, namespace: &str) -> Result<TypeId> {
        if let Some(kind) = Kind::primitive(name) {
            return Ok(self.add(kind, None, Object::new()));
        }
        let full = self.full_name(name, namespace)?;
        let known = self.defined.get(&full).or_else(|| self.defined.get(name));
        if let Some(id) = known.or_else(|| self.awaited.get(&full)) {
            return Ok(*id);
        }
        let id = self.reserve(&full);
        self.awaited.insert(full, id);
        Ok(id)
    }

    /// A place for a named type, which its own fields can already use.
    fn reserve(&mut self, full: &str) -> TypeId {
        self.add(
            Kind::Null,
            Some(Name {
                full: full.to_owned(),
                doc: None,
                aliases: IndexSet::new(),
            }),
            Object::new(),
        )
    }

    fn union(&mut self, branches: &[Json], namespace: &str) -> Result<TypeId> {
        let ids = branches
            .iter()
            .map(|it| self.any(it, namespace))
            .collect::<Result<Vec<_>>>()?;
        let mut labels = BTreeSet::new();
        for branch in ids.iter().map(|it| &self.types[*it]) {
            if matches!(branch.kind, Kind::Union(_)) {
                return Err(invalid("a union has another union as a branch"));
            }
            if !labels.insert(branch.label()) {
                return Err(invalid(format_args!(
                    "a union has {} twice",
                    branch.label()
                )));
            }
        }
        Ok(self.add(Kind::Union(ids), None, Object::new()))
    }

    fn define(&mut self, word: &str, object: &Object, outer: &str) -> Result<TypeId> {
        let namespace = object
            .get("namespace")
            .and_then(Json::as_str)
            .unwrap_or(outer);
        let full = self.full_name(
            text(object, "name").map_err(|why| why.within(word))?,
            namespace,
        )?;
        self.check_name(split(&full).1)
            .map_err(|why| why.within(&full))?;
        if Kind::primitive(&full).is_some() {
            return Err(invalid(format_args!(
                "{full} is a primitive type, so no {word} can have that name"
            )));
        }
        let id = self
            .awaited
            .remove(&full)
            .unwrap_or_else(|| self.reserve(&full));
        let earlier = self.defined.get(&full).copied();
        self.defined.entry(full.clone()).or_insert(id);
        let namespace = split(&full).0;
        let mut properties = other_keys(object, &KEYS_OF_TYPES);
        let kind = match word {
            "enum" => {
                properties.shift_remove("default");
                self.symbols(object).map_err(|why| why.within(&full))?
            }
            "fixed" => {
                let size = object
                    .get("size")
                    .and_then(Json::number::<i32>)
                    .and_then(|it| usize::try_from(it).ok());
                Kind::Fixed(size.ok_or_else(|| {
                    invalid(format_args!("{full}: \"size\" must be a number of bytes"))
                })?)
            }
            _ => Kind::Record {
                is_error: word == "error",
                fields: self.fields(object, &full)?,
            },
        };
        let aliases = aliases(object).map_err(|why| why.within(&full))?;
        let aliases = aliases
            .iter()
            .map(|it| {
                let alias = self.full_name(it, namespace)?;
                self.check_name(split(&alias).1)
                    .map_err(|why| why.within(&full))?;
                Ok(alias)
            })
            .collect::<Result<_>>()?;
        let name = Name {
            full,
            doc: doc(object),
            aliases,
        };
        self.types[id] = Type {
            kind,
            name: Some(Box::new(name)),
            properties,
        };
        match earlier {
            Some(earlier) if is_repeated(&self.types[earlier], &self.types[id]) => Ok(earlier),
            // Two references may well bring the same type.
            Some(earlier) if self.is_strict => {
                let place = if earlier < self.own_from {
                    "also defined in a reference"
                } else {
                    "defined twice"
                };
                Err(invalid(format_args!(
                    "{} is {place}: write only its name here",
                    self.types[id].label()
                )))
            }
            _ => Ok(id),
        }
    }

    fn symbols(&self, object: &Object) -> Result<Kind> {
        let mut symbols = IndexSet::new();
        for symbol in array(object, "symbols")? {
            let symbol = symbol
                .as_str()
                .ok_or_else(|| invalid("a symbol must be a string"))?;
            self.check_name(symbol)?;
            if !symbols.insert(symbol.to_owned()) {
                return Err(invalid(format_args!("the symbol {symbol} appears twice")));
            }
        }
        let default = object.get("default").and_then(Json::as_str);
        if let Some(default) = default.filter(|it| self.is_strict && !symbols.contains(*it)) {
            return Err(invalid(format_args!(
                "the default {} is not one of the symbols",
                short(default)
            )));
        }
        Ok(Kind::Enum {
            symbols,
            default: default.map(str::to_owned),
        })
    }

    fn fields(&mut self, object: &Object, record: &str) -> Result<IndexMap<String, Field>> {
        let mut fields = IndexMap::new();
        for field in array(object, "fields").map_err(|why| why.within(record))? {
            let unnamed = || {
                invalid(format_args!(
                    "{record}: each field must be an object with a \"name\""
                ))
            };
            let (object, name) = field
                .as_object()
                .zip(field.get("name").and_then(Json::as_str))
                .ok_or_else(unnamed)?;
            self.check_name(name).map_err(|why| why.within(record))?;
            let field = self.field(object, split(record).0);
            let field =
                field.map_err(|why| why.within(format_args!("{}.{name}", split(record).1)))?;
            if fields.insert(name.to_owned(), field).is_some() {
                return Err(invalid(format_args!(
                    "{record}: the field {name} appears twice"
                )));
            }
        }
        Ok(fields)
    }

    fn field(&mut self, object: &Object, namespace: &str) -> Result<Field> {
        let of = self.any(required(object, "type")?, namespace)?;
        let default = match (&self.types[of].kind, object.get("default")) {
            // That is the only way to write NaN.
            (Kind::Float | Kind::Double, Some(Json::String(text)))
                if let Some(number) = super::print::java_double(text) =>
            {
                Some(Json::Number(format!("{number:e}")))
            }
            // Java cannot read such a schema, even without its check of defaults.
            (kind @ (Kind::Float | Kind::Double), Some(text @ Json::String(_)))
                if self.is_strict =>
            {
                return Err(invalid(format_args!(
                    "the default is {}, but the type is {}",
                    text.brief(),
                    kind.word()
                )));
            }
            (_, default) => default.cloned(),
        };
        let order = match object
            .get("order")
            .map(|it| it.as_str().unwrap_or_default().to_lowercase())
            .as_deref()
        {
            None | Some("ascending") => None,
            Some("descending") => Some("descending"),
            Some("ignore") => Some("ignore"),
            Some(_) => return Err(invalid("\"order\" must be ascending, descending or ignore")),
        };
        Ok(Field {
            of,
            doc: doc(object),
            default,
            order,
            aliases: aliases(object)?,
            properties: other_keys(object, &KEYS_OF_FIELDS),
        })
    }

    fn full_name(&mut self, name: &str, namespace: &str) -> Result<String> {
        let full = match name.rsplit_once('.') {
            Some(("", name)) => name.to_owned(),
            None if !namespace.is_empty() => format!("{namespace}.{name}"),
            _ => name.to_owned(),
        };
        self.name_bytes += full.len();
        if self.name_bytes > ALL_NAMES_BYTES_MAX {
            return Err(Error::TooLarge(format!(
                "the full names in the schema have more than {ALL_NAMES_BYTES_MAX} bytes"
            )));
        }
        check_name_length(&full).map(|()| full)
    }

    fn check_name(&self, name: &str) -> Result<()> {
        check_name_length(name)?;
        let is_valid = name.starts_with(|it: char| it.is_alphabetic() || it == '_')
            && name.chars().all(|it| it.is_alphanumeric() || it == '_');
        if self.is_strict && !is_valid {
            let rule = "it may contain only letters, digits and _, and must not start with a digit";
            return Err(invalid(format_args!(
                "{:?} is not a valid name: {rule}",
                short(name)
            )));
        }
        Ok(())
    }
}

/// Java lets an equal definition pass. It compares them before it has read the aliases and properties of the second.
fn is_repeated(first: &Type, second: &Type) -> bool {
    first == second || first.kind == second.kind && first.properties.is_empty()
}

fn required<'a>(object: &'a Object, key: &str) -> Result<&'a Json> {
    object
        .get(key)
        .ok_or_else(|| invalid(format_args!("\"{key}\" is missing")))
}

fn text<'a>(object: &'a Object, key: &str) -> Result<&'a str> {
    let value = required(object, key)?;
    value.as_str().ok_or_else(|| {
        invalid(format_args!(
            "\"{key}\" must be a string, not {}",
            value.brief()
        ))
    })
}

fn array<'a>(object: &'a Object, key: &str) -> Result<&'a [Json]> {
    let value = required(object, key)?;
    value.as_array().ok_or_else(|| {
        invalid(format_args!(
            "\"{key}\" must be an array, not {}",
            value.brief()
        ))
    })
}

fn doc(object: &Object) -> Option<String> {
    object.get("doc")?.as_str().map(str::to_owned)
}

fn aliases(object: &Object) -> Result<IndexSet<String>> {
    let all = if object.contains_key("aliases") {
        array(object, "aliases")?
    } else {
        &[]
    };
    all.iter()
        .filter_map(Json::as_str)
        .try_for_each(check_name_length)?;
    let texts = all.iter().map(|it| it.as_str().map(str::to_owned));
    texts
        .collect::<Option<_>>()
        .ok_or_else(|| invalid("an alias must be a string"))
}

fn other_keys(object: &Object, known: &[&str]) -> Object {
    let others = object.iter().filter(|it| !known.contains(&it.0.as_str()));
    others
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}
