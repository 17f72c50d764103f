//! Converts answers to paths and values that are the same for two brokers.
//!
//! The debug text of a decoded answer is parsed as a tree, which becomes one line for each field. Values that always
//! differ between two brokers (ports, random ids, the time) are replaced by their meaning. Elements of lists are
//! identified by their keys, because Kafka returns many lists in the order of a hash map.

use std::collections::{BTreeMap, BTreeSet};

use ringlog::protocol::ErrorCode;
use ringlog::protocol::records::{BatchView, Batches};

use crate::common::history::now_ms;

/// A path such as `topics[a].partitions[0].error_code`, and the value there.
pub type Fields = BTreeMap<String, String>;

/// Lists whose order matters. Their elements are identified by their positions.
const ORDERED: &[&str] = &["synonyms", "batches", "record_errors"];

/// Lists without an order or a key. Their elements are identified by all of their fields.
const UNORDERED: &[&str] = &["acls", "matching_acls"];

/// Fields that identify an element of a list.
const KEYS: &[&str] = &[
    "entity_type",
    "resource_type",
    "resource_name",
    "name",
    "topic",
    "topic_id",
    "topic_name",
    "group_id",
    "key",
    "api_key",
    "node_id",
    "broker_id",
    "partition_index",
    "partition",
    "index",
    "member_id",
    "group_instance_id",
    "token_id",
];

/// A timestamp that is at most this old comes from the broker. The records of the tests are older.
const NOW_MS: i64 = 10 * 60 * 1000;

/// A decoded message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Tree {
    /// A number, a string with its quotes, `None`.
    Leaf(String),
    /// An array.
    List(Vec<Tree>),
    /// A struct's fields in their order.
    Struct(Vec<(String, Tree)>),
}

impl Tree {
    /// Parses a debug text. `Some(x)` becomes `x`, and record bytes become batches.
    pub fn parse(debug: &str) -> Tree {
        let mut parser = Parser { rest: debug };
        let tree = parser.value();
        assert!(parser.rest.is_empty(), "left over: {}", parser.rest);
        tree
    }

    /// Adds a field to a struct.
    pub fn add_field(&mut self, name: &str, value: Tree) {
        if let Tree::Struct(fields) = self {
            fields.push((name.to_owned(), value));
        }
    }

    /// The names of the topics, groups and transactions in an answer's lists, without the internal topics.
    pub fn names(&self) -> Vec<String> {
        match self {
            Tree::Leaf(_) => Vec::new(),
            Tree::Struct(fields) => fields.iter().flat_map(|(_, it)| it.names()).collect(),
            Tree::List(elements) => {
                let names = elements.iter().filter_map(Tree::name);
                names
                    .filter(|name| !name.starts_with("\"__"))
                    .cloned()
                    .collect()
            }
        }
    }

    /// Removes the elements with these names from all lists.
    pub fn omit(&mut self, names: &BTreeSet<String>) {
        match self {
            Tree::Leaf(_) => {}
            Tree::Struct(fields) => fields.iter_mut().for_each(|(_, it)| it.omit(names)),
            Tree::List(elements) => {
                elements.retain(|it| it.name().is_none_or(|name| !names.contains(name)));
                elements.iter_mut().for_each(|it| it.omit(names));
            }
        }
    }

    fn name(&self) -> Option<&String> {
        let fields = ["name", "resource_name", "group_id", "transactional_id"];
        match fields.iter().find_map(|field| self.field(field))? {
            Tree::Leaf(name) => Some(name),
            Tree::List(_) | Tree::Struct(_) => None,
        }
    }

    fn field(&self, name: &str) -> Option<&Tree> {
        match self {
            Tree::Struct(fields) => fields.iter().find(|(n, _)| n == name).map(|(_, t)| t),
            Tree::Leaf(_) | Tree::List(_) => None,
        }
    }
}

/// The values that are specific to one broker.
#[derive(Clone, Debug, Default)]
pub struct Names {
    /// Its port.
    port: u16,
    /// Texts, and their meanings.
    aliases: Vec<(String, String)>,
}

impl Names {
    /// The values of the broker with this port.
    pub fn of_port(port: u16) -> Names {
        Names {
            port,
            aliases: Vec::new(),
        }
    }

    /// Shows `text` as `<meaning>` from now on.
    pub fn alias(&mut self, text: &str, meaning: &str) {
        // Short texts would also match in other places.
        if text.len() >= 8 {
            self.aliases.push((text.to_owned(), format!("<{meaning}>")));
        }
    }

    /// An answer's fields, with specific values replaced.
    pub fn fields(&self, tree: &Tree) -> Fields {
        let mut fields = Fields::new();
        self.walk(tree, "", "", &mut fields);
        fields
    }

    fn walk(&self, tree: &Tree, path: &str, name: &str, out: &mut Fields) {
        match tree {
            Tree::Leaf(value) => drop(out.insert(path.to_owned(), self.common(name, value))),
            Tree::Struct(fields) => {
                for (name, value) in fields {
                    let dot = if path.is_empty() { "" } else { "." };
                    self.walk(value, &format!("{path}{dot}{name}"), name, out);
                }
            }
            // An empty list has no fields, because the type of its elements is unknown here.
            Tree::List(elements) if elements.is_empty() => {}
            // The password of a token follows from its random id.
            Tree::List(bytes) if name == "hmac" => {
                out.insert(path.to_owned(), format!("<{} bytes>", bytes.len()));
            }
            Tree::List(elements) if elements.iter().all(|e| matches!(e, Tree::Leaf(_))) => {
                let mut leaves = self.leaves(elements);
                // Kafka has these in a hash set.
                if name == "subscribed_topic_names" {
                    leaves.sort();
                }
                out.insert(path.to_owned(), format!("{leaves:?}"));
            }
            Tree::List(elements) => {
                for (at, element) in elements.iter().enumerate() {
                    let place = format!("{path}[{}]", self.key(name, at, element));
                    self.element(element, &place, name, out);
                }
            }
        }
    }

    /// Merges elements with the same key, because Kafka may return a topic several times, each with some of its
    /// partitions. Repeated or different values get a number.
    fn element(&self, element: &Tree, place: &str, list: &str, out: &mut Fields) {
        let numbered = (2..).map(|times| format!("{place}#{times}"));
        for place in std::iter::once(place.to_owned()).chain(numbered) {
            let mut fields = Fields::new();
            self.walk(element, &place, list, &mut fields);
            let agrees = |(path, value)| out.get(path).is_none_or(|known| known == value);
            let adds = |path| !out.contains_key(path);
            let joins = fields.iter().all(agrees) && fields.keys().any(adds);
            if joins || fields.is_empty() {
                out.append(&mut fields);
                return;
            }
        }
    }

    fn leaves(&self, elements: &[Tree]) -> Vec<String> {
        let leaf = |element: &Tree| match element {
            Tree::Leaf(value) => self.common("", value),
            Tree::List(_) | Tree::Struct(_) => unreachable!("only leaves come here"),
        };
        elements.iter().map(leaf).collect()
    }

    fn key(&self, list: &str, at: usize, element: &Tree) -> String {
        if ORDERED.contains(&list) {
            return at.to_string();
        }
        if UNORDERED.contains(&list) {
            return format!("{element:?}").replace(['"', '[', ']'], "");
        }
        let keys = KEYS.iter().filter_map(|name| match element.field(name) {
            Some(Tree::Leaf(value)) => Some(self.common(name, value)),
            _ => None,
        });
        let keys: Vec<String> = keys
            .map(|key| key.trim_matches('"').to_owned())
            .filter(|key| !key.is_empty() && key != "None" && key != ZERO_ID)
            .collect();
        if keys.is_empty() {
            at.to_string()
        } else {
            keys.join(" ")
        }
    }

    /// Converts one value. A value that is specific to this broker is replaced by its meaning.
    fn common(&self, name: &str, value: &str) -> String {
        let mut value = value.to_owned();
        for (from, to) in &self.aliases {
            // Most values are too short for an alias, and preparing a search is slow without optimization.
            if value.len() >= from.len() {
                value = value.replace(from, to);
            }
        }
        let number = value.parse::<i64>().ok();
        match (name, number) {
            ("port", Some(port)) if port == i64::from(self.port) => "<port>".to_owned(),
            ("session_id", Some(id)) if id != 0 => "<session>".to_owned(),
            ("producer_id", Some(id)) if id >= 0 => "<producer>".to_owned(),
            ("total_bytes" | "usable_bytes", Some(bytes)) if bytes > 0 => "<bytes>".to_owned(),
            ("log_dir", _) => "<directory>".to_owned(),
            ("finalized_features_epoch", Some(epoch)) if epoch >= 0 => "<epoch>".to_owned(),
            (_, Some(time)) if (time - now_ms()).abs() < NOW_MS => "<now>".to_owned(),
            ("error_code" | "topic_config_error_code", Some(code)) => {
                let known = i16::try_from(code).ok().and_then(ErrorCode::from_code);
                format!("{code} {}", known.map_or("unknown", ErrorCode::name))
            }
            ("cluster_id", _) if value.len() > 8 => "<cluster>".to_owned(),
            ("topic_id", _) if value.len() == ZERO_ID.len() && value != ZERO_ID => {
                "<topic id>".to_owned()
            }
            _ => without_moments(&without_ports(&without_uuids(&value))),
        }
    }
}

const ZERO_ID: &str = "AAAAAAAAAAAAAAAAAAAAAA";

/// Replaces random UUIDs in their dashed form, as in member ids.
fn without_uuids(text: &str) -> String {
    const LENGTH: usize = 36;
    let is_uuid = |bytes: &[u8]| {
        bytes.iter().enumerate().all(|(at, byte)| match at {
            8 | 13 | 18 | 23 => *byte == b'-',
            _ => byte.is_ascii_hexdigit(),
        })
    };
    let found = text.as_bytes().windows(LENGTH).position(is_uuid);
    match found {
        None => text.to_owned(),
        Some(at) => {
            let rest = without_uuids(&text[at + LENGTH..]);
            format!("{}<uuid>{rest}", &text[..at])
        }
    }
}

/// Replaces the ports of the other listeners of a broker.
fn without_ports(text: &str) -> String {
    const HOST: &str = "127.0.0.1:";
    let mut parts = text.split(HOST);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |shown, part| {
        let rest = part.trim_start_matches(|c: char| c.is_ascii_digit());
        format!("{shown}{HOST}<port>{rest}")
    })
}

/// Replaces the time at which a record's timestamp was checked.
fn without_moments(text: &str) -> String {
    const OPENING: &str = "should be within [";
    match text.split_once(OPENING) {
        Some((said, _)) => format!("{said}{OPENING}<times>]"),
        None => text.to_owned(),
    }
}

struct Parser<'a> {
    rest: &'a str,
}

impl Parser<'_> {
    fn value(&mut self) -> Tree {
        match self.rest.as_bytes().first() {
            Some(b'"') => self.string(),
            Some(b'[') => self.list(),
            _ => self.word(),
        }
    }

    fn word(&mut self) -> Tree {
        let end = self.rest.find([',', ' ', '(', ')', '[', ']', '{', '}']);
        let (word, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        if self.skip(" {") {
            return self.fields();
        }
        if !self.skip("(") {
            return Tree::Leaf(word.to_owned());
        }
        let inner = self.value();
        assert!(self.skip(")"), "at {}", self.rest);
        match word {
            "Inline" => batches(&bytes_of(&inner)),
            _ => inner,
        }
    }

    fn fields(&mut self) -> Tree {
        let mut fields = Vec::new();
        while !self.skip(" }") {
            assert!(self.skip(" ") || self.skip(", "), "at {}", self.rest);
            let (name, rest) = self.rest.split_once(": ").expect("a field's name");
            self.rest = rest;
            fields.push((name.to_owned(), self.value()));
        }
        Tree::Struct(fields)
    }

    fn list(&mut self) -> Tree {
        let mut elements = Vec::new();
        assert!(self.skip("["));
        while !self.skip("]") {
            self.skip(", ");
            elements.push(self.value());
        }
        Tree::List(elements)
    }

    fn string(&mut self) -> Tree {
        let mut escaped = false;
        let end = self.rest.char_indices().skip(1).find(|(_, c)| {
            let ends = *c == '"' && !escaped;
            escaped = *c == '\\' && !escaped;
            ends
        });
        let (text, rest) = self.rest.split_at(end.expect("a closing quote").0 + 1);
        self.rest = rest;
        Tree::Leaf(text.to_owned())
    }

    fn skip(&mut self, prefix: &str) -> bool {
        match self.rest.strip_prefix(prefix) {
            Some(rest) => {
                self.rest = rest;
                true
            }
            None => false,
        }
    }
}

fn bytes_of(list: &Tree) -> Vec<u8> {
    let Tree::List(elements) = list else {
        panic!("record bytes, not {list:?}")
    };
    let byte = |element: &Tree| match element {
        Tree::Leaf(value) => value.parse().expect("a byte"),
        Tree::List(_) | Tree::Struct(_) => panic!("a byte, not {element:?}"),
    };
    elements.iter().map(byte).collect()
}

/// Converts record bytes to batches, and the number of bytes of an incomplete last batch.
fn batches(bytes: &[u8]) -> Tree {
    let mut walk = Batches::new(bytes);
    let mut batches = Vec::new();
    for batch in walk.by_ref() {
        batches.push(batch.map_or_else(|fault| Tree::Leaf(fault.to_string()), |b| batch_tree(&b)));
    }
    let rest = walk.rest().len().to_string();
    Tree::Struct(vec![
        ("batches".to_owned(), Tree::List(batches)),
        ("cut_bytes".to_owned(), Tree::Leaf(rest)),
    ])
}

fn batch_tree(batch: &BatchView<'_>) -> Tree {
    let sealed = batch.verify_checksum().is_ok();
    let mut header = Tree::parse(&format!("{:?}", batch.header()));
    if let Tree::Struct(fields) = &mut header {
        // It covers the producer id, which each broker chooses itself.
        fields.retain(|(name, _)| name != "crc");
    }
    header.add_field("sealed", Tree::Leaf(sealed.to_string()));
    let payload = batch.payload();
    let shown = format!(
        "{} bytes, crc {:08x}",
        payload.len(),
        crc32c::crc32c(payload)
    );
    header.add_field("payload", Tree::Leaf(shown));
    header
}

#[test]
fn trees_are_read_back_from_what_they_print() {
    #[derive(Debug)]
    #[expect(dead_code, reason = "only printed")]
    struct Element {
        name: Option<&'static str>,
        error_code: i16,
    }
    #[derive(Debug)]
    #[expect(dead_code, reason = "only printed")]
    struct Answer {
        elements: Vec<Element>,
        isr: Vec<i32>,
        member_id: &'static str,
    }
    let element = |name, error_code| Element { name, error_code };
    let answer = Answer {
        elements: vec![
            element(Some("b"), 3),
            element(Some("a\"},"), 0),
            element(None, 0),
        ],
        isr: vec![1, 2],
        member_id: "oracle-01234567-89ab-cdef-0123-456789abcdef",
    };
    let fields = Names::default().fields(&Tree::parse(&format!("{answer:?}")));
    let shown: Vec<String> = fields.iter().map(|(k, v)| format!("{k}={v}")).collect();
    let expected = [
        "elements[2].error_code=0 NONE",
        "elements[2].name=None",
        "elements[a\\\"},].error_code=0 NONE",
        "elements[a\\\"},].name=\"a\\\"},\"",
        "elements[b].error_code=3 UNKNOWN_TOPIC_OR_PARTITION",
        "elements[b].name=\"b\"",
        "isr=[\"1\", \"2\"]",
        "member_id=\"oracle-<uuid>\"",
    ];
    assert_eq!(shown, expected);
}
