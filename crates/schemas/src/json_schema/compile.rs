//! Turns the keywords of a schema into shapes, and refuses those with values of the wrong type.

use std::collections::HashMap;

use indexmap::{IndexMap, IndexSet};

use super::bound::{Number, decimal};
use super::choices::Choices;
use super::documents::{Documents, Located, Target, base_of, join};
use super::draft::{Draft, Keywords};
use super::pattern::Patterns;
use super::{
    ANYTHING, ArrayRules, Bound, Combination, Counts, Coverage, JsonSchema, NOTHING, NumberRules,
    ObjectRules, Rules, Shape, ShapeId, UNCHECKED, identity,
};
use crate::json::Json;
use crate::limits::{Budget, COMPARISON_STEPS_MAX};
use crate::{Error, Import, Origin, Result, invalid, short};

/// Without `type`, these keywords still restrict the values of their type.
const KEYWORDS: [(&str, &[&str]); 4] = [
    (
        "object",
        &[
            "properties",
            "required",
            "additionalProperties",
            "patternProperties",
            "propertyNames",
            "minProperties",
            "maxProperties",
            "dependencies",
            "dependentRequired",
            "dependentSchemas",
        ],
    ),
    (
        "array",
        &[
            "items",
            "prefixItems",
            "additionalItems",
            "contains",
            "minItems",
            "maxItems",
            "uniqueItems",
        ],
    ),
    (
        "number",
        &[
            "minimum",
            "maximum",
            "exclusiveMinimum",
            "exclusiveMaximum",
            "multipleOf",
        ],
    ),
    ("string", &["minLength", "maxLength", "pattern"]),
];

impl JsonSchema {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<JsonSchema> {
        let document = Json::parse(text)?;
        let parse = |it: &Import<'_>| {
            Json::parse(it.text)
                .map_err(|why| why.within(format_args!("the reference {}", short(it.name))))
        };
        let imported = imports.iter().map(parse).collect::<Result<Vec<_>>>()?;
        let (mut documents, base) = (Documents::default(), base_of(&document, "")?);
        let draft = Draft::of(&document, None);
        documents.add(&[""], &document, draft)?;
        for (import, parsed) in imports.iter().zip(&imported) {
            documents.add(&[&join(&base, import.name), import.name], parsed, draft)?;
        }
        let mut compiler = Compiler {
            documents,
            is_strict: origin == Origin::New,
            draft,
            shapes: vec![Shape::Anything, Shape::Nothing, Shape::Anything],
            coverage: vec![Coverage::Full, Coverage::Full, Coverage::Partial],
            known: HashMap::new(),
            waiting: Vec::new(),
            patterns: Patterns::default(),
            budget: Budget::new(COMPARISON_STEPS_MAX, "reading the schema"),
        };
        let root = compiler.any(&document, "")?;
        // A chain of references may be longer than the stack.
        while let Some((id, reference, target)) = compiler.waiting.pop() {
            compiler.draft = target.draft;
            compiler.shapes[id] = Shape::Reference(
                compiler
                    .any(target.part, &target.outer)
                    .map_err(|why| why.within(short(reference)))?,
            );
        }
        let other_weight =
            compiler.patterns.weight() + 2 * imported.iter().map(Json::weight).sum::<usize>();
        let shapes = compiler.shapes;
        let coverage = compiler.coverage;
        Ok(JsonSchema {
            document,
            choices: Choices::of_all(&shapes, &coverage),
            other_weight,
            shapes,
            coverage,
            root,
        })
    }
}

struct Compiler<'a> {
    documents: Documents<'a>,
    is_strict: bool,
    /// The draft of the object that is being compiled.
    draft: Option<Draft>,
    shapes: Vec<Shape>,
    coverage: Vec<Coverage>,
    /// The shapes of objects, by their addresses in memory.
    known: HashMap<*const Json, ShapeId>,
    waiting: Vec<(ShapeId, &'a str, Located<'a>)>,
    patterns: Patterns,
    budget: Budget,
}

impl<'a> Compiler<'a> {
    /// The parser of JSON has bounded the depth.
    fn any(&mut self, schema: &'a Json, outer: &str) -> Result<ShapeId> {
        let object = match schema {
            Json::Bool(accepts) => return Ok(if *accepts { ANYTHING } else { NOTHING }),
            Json::Object(object) => object,
            other => {
                return Err(invalid(format_args!(
                    "a schema must be an object, true or false, not {}",
                    other.brief()
                )));
            }
        };
        if let Some(id) = self.known.get(&std::ptr::from_ref(schema)) {
            return Ok(*id);
        }
        self.budget.spend(1 + outer.len() / 16)?;
        let (outer_draft, draft) = (self.draft, Draft::of(schema, self.draft));
        let keywords = Keywords { object, draft };
        self.draft = draft;
        let parts = self.parts(keywords, outer, &base_of(schema, outer)?)?;
        self.draft = outer_draft;
        let mut id = self.combine(Combination::All, parts);
        if keywords.has_unchecked() {
            id = if id == ANYTHING { UNCHECKED } else { id };
            self.coverage[id] = self.coverage[id].max(Coverage::Partial);
        }
        self.known.insert(schema, id);
        Ok(id)
    }

    fn add(&mut self, shape: Shape) -> ShapeId {
        self.shapes.push(shape);
        self.coverage.push(Coverage::Full);
        self.shapes.len() - 1
    }

    fn combine(&mut self, how: Combination, parts: Vec<ShapeId>) -> ShapeId {
        match parts[..] {
            [] if how == Combination::All => ANYTHING,
            [only] => only,
            _ => self.add(Shape::Combined(how, parts)),
        }
    }

    fn parts(&mut self, object: Keywords<'a>, outer: &str, base: &str) -> Result<Vec<ShapeId>> {
        let mut parts = Vec::new();
        // A hidden `$id` does not change the base. It is still tried last, because some generators rely on it.
        let bases: &[&str] = match object.references_hide_siblings() {
            true => &[outer, base],
            false => &[base],
        };
        for keyword in ["$ref", "$dynamicRef", "$recursiveRef"] {
            if let Some(reference) = field(object, keyword, "text", Json::as_str)? {
                parts.push(self.reference(reference, bases, keyword != "$ref")?);
            }
        }
        if !parts.is_empty() && object.references_hide_siblings() {
            return Ok(parts);
        }
        parts.extend(self.types(object, base)?);
        let listed = field(object, "enum", "an array", Json::as_array)?;
        for values in listed
            .into_iter()
            .chain(object.get("const").map(std::slice::from_ref))
        {
            parts.push(self.add(Shape::OneOfValues(values.iter().map(identity).collect())));
        }
        for (keyword, how) in [
            ("allOf", Combination::All),
            ("anyOf", Combination::Any),
            ("oneOf", Combination::One),
        ] {
            if object.has(keyword) {
                let branches = self.list(object, keyword, base)?;
                parts.push(self.add(Shape::Combined(how, branches)));
            }
        }
        if object.has("not") {
            let shape = Shape::Not(self.member(object, "not", base)?);
            parts.push(self.add(shape));
        }
        if object.has("if") {
            let shapes = [
                self.member(object, "if", base)?,
                self.member(object, "then", base)?,
                self.member(object, "else", base)?,
            ];
            parts.push(self.add(Shape::Conditional(shapes)));
        }
        Ok(parts)
    }

    fn reference(
        &mut self,
        reference: &'a str,
        bases: &[&str],
        is_dynamic: bool,
    ) -> Result<ShapeId> {
        match bases
            .iter()
            .find_map(|it| self.documents.find(it, reference))
        {
            Some(Target::Part(target)) => {
                // Its address waits in memory.
                self.budget.spend(target.outer.len() / 4)?;
                let id = self.add(Shape::Anything);
                if is_dynamic && self.documents.can_be_overridden(target.part) {
                    self.coverage[id] = Coverage::Absent;
                }
                self.waiting.push((id, reference, target));
                Ok(id)
            }
            Some(Target::MetaSchema) => Ok(self.add(Shape::Reference(UNCHECKED))),
            None if self.is_strict => Err(invalid(format_args!(
                "$ref {} is neither in the schema nor among its references, and the registry does not fetch URLs",
                short(reference)
            ))),
            None => Ok(UNCHECKED),
        }
    }

    fn types(&mut self, object: Keywords<'a>, base: &str) -> Result<Vec<ShapeId>> {
        let names = |value: &'a Json| {
            value
                .as_array()
                .unwrap_or(std::slice::from_ref(value))
                .iter()
                .map(Json::as_str)
                .collect()
        };
        let given: Option<IndexSet<&str>> =
            field(object, "type", "a name or an array of names", names)?;
        let implied = KEYWORDS
            .iter()
            .filter(|it| it.1.iter().any(|it| object.has(it)))
            .map(|it| it.0);
        let (is_required, mut shapes) = (given.is_some(), Vec::new());
        for name in given.unwrap_or_else(|| implied.collect()) {
            let rules = self.rules(name, object, base)?;
            shapes.push(self.add(Shape::Typed { is_required, rules }));
        }
        Ok(if is_required {
            vec![self.combine(Combination::Any, shapes)]
        } else {
            shapes
        })
    }

    fn rules(&mut self, name: &str, object: Keywords<'a>, base: &str) -> Result<Rules> {
        Ok(match name {
            "null" => Rules::Null,
            "boolean" => Rules::Boolean,
            "string" => Rules::String {
                length: counts(object, "minLength", "maxLength")?,
                pattern: field(object, "pattern", "text", Json::as_str)?
                    .map(|it| self.patterns.add(it))
                    .transpose()?,
            },
            "number" | "integer" => {
                let positive =
                    |it: &Json| decimal(it).filter(|it| !it.is_negative && !it.digits.is_empty());
                Rules::Number(NumberRules {
                    is_integer: name == "integer",
                    is_draft_4: object.draft == Some(Draft::V4),
                    min: bound(object, "minimum", "exclusiveMinimum", Number::LOWEST)?,
                    max: bound(object, "maximum", "exclusiveMaximum", Number::HIGHEST)?,
                    multiple_of: field(object, "multipleOf", "a number above 0", positive)?,
                })
            }
            "array" => Rules::Array(Box::new(self.array(object, base)?)),
            "object" => Rules::Object(Box::new(self.object(object, base)?)),
            other => {
                let known = "null, boolean, string, number, integer, array or object";
                return Err(invalid(format_args!(
                    "\"type\" is {}, but must be {known}",
                    short(other)
                )));
            }
        })
    }

    fn array(&mut self, object: Keywords<'a>, base: &str) -> Result<ArrayRules> {
        let is_tuple = object
            .get("items")
            .is_some_and(|it| it.as_array().is_some());
        let (first, rest) = if is_tuple {
            ("items", "additionalItems")
        } else {
            ("prefixItems", "items")
        };
        let mut matches = counts(object, "minContains", "maxContains")?;
        matches.min = if object.has("minContains") {
            matches.min
        } else {
            1
        };
        Ok(ArrayRules {
            first: self.list(object, first, base)?,
            rest: self.member(object, rest, base)?,
            idle: if is_tuple {
                ANYTHING
            } else {
                self.member(object, "additionalItems", base)?
            },
            length: counts(object, "minItems", "maxItems")?,
            is_unique: object.get("uniqueItems") == Some(&Json::Bool(true)),
            contains: Some((self.member(object, "contains", base)?, matches))
                .filter(|_| object.has("contains")),
        })
    }

    fn object(&mut self, object: Keywords<'a>, base: &str) -> Result<ObjectRules> {
        let members = |keyword| {
            Ok::<_, Error>(
                field(object, keyword, "an object", Json::as_object)?
                    .into_iter()
                    .flatten(),
            )
        };
        let mut rules = ObjectRules {
            properties: IndexMap::new(),
            with_default: members("properties")?
                .filter(|it| it.1.get("default").is_some())
                .map(|it| it.0.clone())
                .collect(),
            by_pattern: Vec::new(),
            others: self.member(object, "additionalProperties", base)?,
            required: field(object, "required", "an array of names", names)?.unwrap_or_default(),
            size: counts(object, "minProperties", "maxProperties")?,
            names: self.member(object, "propertyNames", base)?,
            needs: IndexMap::new(),
            implies: IndexMap::new(),
        };
        for (name, schema) in members("properties")? {
            rules.properties.insert(
                name.clone(),
                self.any(schema, base)
                    .map_err(|why| why.within(short(name)))?,
            );
        }
        for (pattern, schema) in members("patternProperties")? {
            rules.by_pattern.push((
                self.patterns.add(pattern)?,
                self.any(schema, base)
                    .map_err(|why| why.within(short(pattern)))?,
            ));
        }
        for (name, demand) in members("dependencies")?
            .chain(members("dependentRequired")?)
            .chain(members("dependentSchemas")?)
        {
            match names(demand) {
                Some(others) => _ = rules.needs.insert(name.clone(), others),
                None => {
                    _ = rules.implies.insert(
                        name.clone(),
                        self.any(demand, base)
                            .map_err(|why| why.within(short(name)))?,
                    )
                }
            }
        }
        Ok(rules)
    }

    fn member(&mut self, object: Keywords<'a>, keyword: &str, base: &str) -> Result<ShapeId> {
        object.get(keyword).map_or(Ok(ANYTHING), |it| {
            self.any(it, base).map_err(|why| why.within(keyword))
        })
    }

    fn list(&mut self, object: Keywords<'a>, keyword: &str, base: &str) -> Result<Vec<ShapeId>> {
        let items = field(object, keyword, "an array", Json::as_array)?.unwrap_or_default();
        items
            .iter()
            .map(|it| self.any(it, base).map_err(|why| why.within(keyword)))
            .collect()
    }
}

/// The value of a keyword, if the object has it.
fn field<'a, T>(
    object: Keywords<'a>,
    keyword: &str,
    form: &str,
    read: impl Fn(&'a Json) -> Option<T>,
) -> Result<Option<T>> {
    let wrong = |value: &Json| {
        invalid(format_args!(
            "\"{keyword}\" must be {form}, not {}",
            value.brief()
        ))
    };
    object
        .get(keyword)
        .map(|it| read(it).ok_or_else(|| wrong(it)))
        .transpose()
}

fn names(value: &Json) -> Option<IndexSet<String>> {
    value
        .as_array()?
        .iter()
        .map(|it| it.as_str().map(str::to_owned))
        .collect()
}

fn counts(object: Keywords<'_>, min: &str, max: &str) -> Result<Counts> {
    let count = |keyword| {
        field(object, keyword, "a whole number", |it| {
            it.number::<f64>().filter(|it| it.fract() == 0.0)
        })
    };
    Ok(Counts {
        min: count(min)?.map_or(0, |it| it as usize),
        max: count(max)?.map_or(usize::MAX, |it| it as usize),
    })
}

/// The tighter of both keywords, or else `none`.
fn bound(object: Keywords<'_>, inclusive: &str, exclusive: &str, none: Number) -> Result<Bound> {
    let value = field(object, inclusive, "a number", Number::of)?.unwrap_or(none);
    let other = match object.get(exclusive) {
        // The form of draft 4.
        Some(Json::Bool(is_exclusive)) => Some(value).filter(|it| *is_exclusive && it.is_finite()),
        _ => field(object, exclusive, "a number", Number::of)?,
    };
    let other = other.filter(|it| {
        if none == Number::LOWEST {
            *it >= value
        } else {
            *it <= value
        }
    });
    Ok(Bound {
        value: other.unwrap_or(value),
        is_exclusive: other.is_some(),
        is_exact: [inclusive, exclusive]
            .into_iter()
            .filter_map(|it| object.get(it))
            .all(|it| matches!(it, Json::Bool(_)) || Number::is_exact(it)),
    })
}
