//! Creates random bytes of any message in any version, directly from the schema. This interpreter shares no code with
//! the generated messages.

use super::schema::{Field, Message, Struct, Type};

/// A small deterministic generator (xorshift64*).
pub(crate) struct Rng(u64);

impl Rng {
    pub(crate) fn new(seed: u64) -> Rng {
        Rng(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    pub(crate) fn next(&mut self) -> u64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        self.0.wrapping_mul(0x2545_f491_4f6c_dd1d)
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        (self.next() >> 11) % bound
    }

    fn one_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }

    /// An integer of `bytes` bytes, often a special value such as 0 or the largest one.
    fn integer(&mut self, bytes: u32) -> i64 {
        let wide = self.next() as i64;
        let shift = 64 - 8 * bytes;
        match self.below(6) {
            0 => 0,
            1 => -1,
            2 => i64::MIN >> shift,
            3 => i64::MAX >> shift,
            _ => wide >> shift,
        }
    }

    fn text(&mut self) -> String {
        const LETTERS: [char; 6] = ['a', 'Z', '0', '-', 'é', '魚'];
        let length = if self.one_in(8) { 200 } else { self.below(9) };
        (0..length)
            .map(|_| LETTERS[self.below(6) as usize])
            .collect()
    }

    fn blob(&mut self) -> Vec<u8> {
        let length = if self.one_in(8) { 300 } else { self.below(20) };
        (0..length).map(|_| self.next() as u8).collect()
    }
}

/// The names and topic ids that random messages contain. Without any, they are random, too.
#[derive(Clone, Copy, Default)]
pub(crate) struct Known<'a> {
    pub names: &'a [String],
    pub topic_id: [u8; 16],
}

/// A random message that often names things that exist.
pub(crate) fn message_about(
    known: Known<'_>,
    message: &Message,
    version: i16,
    seed: u64,
) -> Vec<u8> {
    let mut out = Vec::new();
    let mut sampler = Sampler::new(message, version, seed);
    sampler.known = known;
    sampler.structure(&message.root, &mut out);
    out
}

/// A random message. With `unknown_tags`, each flexible struct ends with a tagged field that no version
/// knows; the rest is the same for the same seed.
pub(crate) fn message(message: &Message, version: i16, seed: u64, unknown_tags: bool) -> Vec<u8> {
    let mut sampler = Sampler::new(message, version, seed);
    sampler.unknown_tags = unknown_tags;
    let mut out = Vec::new();
    sampler.structure(&message.root, &mut out);
    out
}

struct Sampler<'a> {
    version: i16,
    flexible: bool,
    unknown_tags: bool,
    known: Known<'a>,
    rng: Rng,
}

impl<'a> Sampler<'a> {
    fn new(message: &Message, version: i16, seed: u64) -> Sampler<'a> {
        Sampler {
            version,
            flexible: message.is_flexible(version),
            unknown_tags: false,
            known: Known::default(),
            rng: Rng::new(seed),
        }
    }

    fn text(&mut self) -> String {
        match self.known.names.len() as u64 {
            0 => self.rng.text(),
            count => self.known.names[self.rng.below(count) as usize].clone(),
        }
    }

    fn structure(&mut self, it: &Struct, out: &mut Vec<u8>) {
        let version = self.version;
        let present = || {
            it.fields
                .iter()
                .filter(|field| field.versions.contains(version))
        };
        for field in present().filter(|field| field.tag.is_none()) {
            self.field(field, out);
        }
        if !self.flexible {
            return;
        }
        let mut tagged = Vec::new();
        for field in present() {
            if let Some(tag) = field.tag
                && self.rng.one_in(2)
            {
                tagged.push((tag, self.other_than_default(field)));
            }
        }
        tagged.sort();
        if self.unknown_tags {
            tagged.push((10_000, b"of another time".to_vec()));
        }
        uvarint(tagged.len() as u32, out);
        for (tag, value) in tagged {
            uvarint(tag, out);
            uvarint(value.len() as u32, out);
            out.extend(value);
        }
    }

    /// A value that is not the default, because a tagged field with its default is never written.
    fn other_than_default(&mut self, field: &Field) -> Vec<u8> {
        let mut default = Vec::new();
        self.default(field, &mut default);
        loop {
            let mut value = Vec::new();
            let unknown_tags = std::mem::replace(&mut self.unknown_tags, false);
            let rng = self.rng.0;
            self.field(field, &mut value);
            self.unknown_tags = unknown_tags;
            if matches!(field.kind, Type::Struct(_)) && value == [0xff] {
                return vec![0];
            }
            if value == default {
                continue;
            }
            if unknown_tags {
                let after = std::mem::replace(&mut self.rng.0, rng);
                value.clear();
                self.field(field, &mut value);
                self.rng.0 = after;
            }
            return value;
        }
    }

    fn field(&mut self, field: &Field, out: &mut Vec<u8>) {
        let nullable = field
            .nullable
            .is_some_and(|null| null.contains(self.version));
        let null = nullable && self.rng.one_in(4);
        self.value(&field.kind, nullable, null, out);
    }

    fn value(&mut self, kind: &Type, nullable: bool, null: bool, out: &mut Vec<u8>) {
        match kind {
            Type::Bool => out.push(self.rng.below(2) as u8),
            Type::Int8 => out.extend((self.rng.integer(1) as i8).to_be_bytes()),
            Type::Int16 | Type::Uint16 => out.extend((self.rng.integer(2) as i16).to_be_bytes()),
            Type::Int32 => out.extend((self.rng.integer(4) as i32).to_be_bytes()),
            Type::Int64 | Type::Float64 => out.extend(self.rng.integer(8).to_be_bytes()),
            Type::Uuid if !self.known.names.is_empty() && self.rng.one_in(2) => {
                out.extend(self.known.topic_id);
            }
            Type::Uuid => {
                out.extend(self.rng.next().to_be_bytes());
                out.extend(self.rng.next().to_be_bytes());
            }
            Type::String | Type::OwnedString => {
                let text = self.text();
                self.length(true, (!null).then_some(text.len()), out);
                out.extend(text.bytes().take(if null { 0 } else { usize::MAX }));
            }
            Type::Bytes | Type::OwnedBytes | Type::Records => {
                let blob = self.rng.blob();
                self.length(false, (!null).then_some(blob.len()), out);
                out.extend(blob.iter().take(if null { 0 } else { usize::MAX }));
            }
            Type::Array(element) => {
                let length = self.rng.below(4) as usize;
                self.length(false, (!null).then_some(length), out);
                for _ in 0..if null { 0 } else { length } {
                    self.value(element, false, false, out);
                }
            }
            Type::Struct(it) => {
                if nullable {
                    out.push(if null { 0xff } else { 1 });
                }
                if !null {
                    self.structure(it, out);
                }
            }
        }
    }

    /// Writes the field's default value.
    fn default(&self, field: &Field, out: &mut Vec<u8>) {
        let null = field.default.as_deref() == Some("null");
        let integer = || match field.default.as_deref() {
            None => 0,
            Some("max") => i64::MAX,
            Some("min") => i64::MIN,
            Some(text) => text.parse().expect("an integer"),
        };
        match &field.kind {
            Type::Bool => out.push(u8::from(field.default.as_deref() == Some("true"))),
            Type::Int8 => out.extend((integer() as i8).to_be_bytes()),
            Type::Int16 | Type::Uint16 => out.extend((integer() as i16).to_be_bytes()),
            Type::Int32 => out.extend((integer() as i32).to_be_bytes()),
            Type::Int64 | Type::Float64 => out.extend(integer().to_be_bytes()),
            Type::Uuid => out.extend([0; 16]),
            Type::String | Type::OwnedString => self.length(true, (!null).then_some(0), out),
            Type::Bytes | Type::OwnedBytes | Type::Array(_) => {
                self.length(false, (!null).then_some(0), out)
            }
            Type::Records => self.length(false, None, out),
            Type::Struct(_) if null => out.push(0xff),
            Type::Struct(it) => {
                if field.nullable.is_some() {
                    out.push(1);
                }
                for inner in it.fields.iter().filter(|inner| inner.tag.is_none()) {
                    self.default(inner, out);
                }
                out.push(0);
            }
        }
    }

    fn length(&self, short: bool, length: Option<usize>, out: &mut Vec<u8>) {
        let value = length.map_or(-1, |length| length as i64);
        match (self.flexible, short) {
            (true, _) => uvarint((value + 1) as u32, out),
            (false, true) => out.extend((value as i16).to_be_bytes()),
            (false, false) => out.extend((value as i32).to_be_bytes()),
        }
    }
}

fn uvarint(mut value: u32, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}
