//! The values of the settings of a broker, a topic or a group, and their conversion to the types of fields.

use std::collections::BTreeMap;

use super::def::Value;
use super::setting::Setting;
use super::table::{all_defs, topic_settings};
use crate::base::CollectMap;

/// Each setting's value, given or default, by name. `None` if it is unset.
#[derive(Clone)]
pub(super) struct Values(BTreeMap<&'static str, Option<Value>>);

impl Values {
    pub(super) fn new(values: impl Iterator<Item = (&'static str, Option<Value>)>) -> Values {
        Values(values.collect_map())
    }

    pub(super) fn of_broker(mut given: BTreeMap<&'static str, Value>) -> Values {
        // An operator who has turned balancing off expects no moves by default.
        if given.get("ringlog.balance.bytes.per.second") == Some(&Value::Number(0)) {
            let even = Value::Text("even".to_owned());
            given.entry("ringlog.placement").or_insert(even);
        }
        Values::new(all_defs().map(|def| {
            let value = given.remove(def.name).or_else(|| def.default_value());
            (def.name, value)
        }))
    }

    /// The values of a topic without overrides, on a broker with these values.
    pub(super) fn topic_defaults(&self) -> Values {
        let defaults = topic_settings().map(|it| (it.def.name, self.default_of(it)));
        let mut defaults = Values::new(defaults);
        // For the broker, every negative retention means no limit. Topics write that as -1.
        let retention_ms = defaults.number("retention.ms").max(-1);
        defaults.set("retention.ms", Some(Value::Number(retention_ms)));
        defaults
    }

    /// The default of a topic or group setting, on a broker with these values. It comes from the first synonym with a value,
    /// given or default, as in Kafka's `extractLogConfigMap`.
    pub(super) fn default_of(&self, setting: &Setting) -> Option<Value> {
        let mut synonyms = setting.synonyms.iter();
        let of_broker = synonyms.find_map(|synonym| {
            Some(match self.get(synonym.def.name)? {
                Value::Number(n) => Value::Number(synonym.unit.to_ms(*n)),
                other => other.clone(),
            })
        });
        of_broker.or_else(|| setting.def.default_value())
    }

    /// Whether this is the name of a setting, with or without a value.
    pub(super) fn knows(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    pub(super) fn set(&mut self, name: &'static str, value: Option<Value>) {
        self.0.insert(name, value);
    }

    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        self.0.get(name)?.as_ref()
    }

    /// The value of a setting as a `T`. Panics if the name or the type does not match the setting's row.
    pub(super) fn read<T: FromValue>(&self, name: &str) -> T {
        let value = self.0.get(name).and_then(|it| T::from_value(it.as_ref()));
        value.unwrap_or_else(|| wrong_type(name))
    }

    pub(super) fn number(&self, name: &str) -> i64 {
        self.read(name)
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        self.read(name)
    }

    pub(super) fn text(&self, name: &str) -> Option<String> {
        self.read(name)
    }

    pub(super) fn is(&self, name: &str, text: &str) -> bool {
        matches!(self.get(name), Some(Value::Text(value)) if value == text)
    }

    pub(super) fn items(&self, name: &str) -> &[String] {
        match self.get(name) {
            Some(Value::List(items)) => items,
            _ => &[],
        }
    }

    /// True if a list has this item.
    pub(super) fn has(&self, name: &str, item: &str) -> bool {
        self.items(name).iter().any(|it| it == item)
    }
}

fn wrong_type(name: &str) -> ! {
    unreachable!("{name} has no row, another type, or no default")
}

/// The type of a field.
pub(super) trait FromValue: Sized {
    /// Converts a value, which is `None` if the setting is unset. Returns `None` if the value has another type.
    fn from_value(value: Option<&Value>) -> Option<Self>;
}

impl<T: FromValue> FromValue for Option<T> {
    fn from_value(value: Option<&Value>) -> Option<Option<T>> {
        match value {
            Some(_) => T::from_value(value).map(Some),
            None => Some(None),
        }
    }
}

macro_rules! from_value {
    ($($type:ty: $variant:ident($value:ident) => $converted:expr,)*) => {
        $(impl FromValue for $type {
            fn from_value(value: Option<&Value>) -> Option<$type> {
                match value? {
                    Value::$variant($value) => Some($converted),
                    _ => None,
                }
            }
        })*
    };
}

// A number that does not fit its field saturates.
from_value! {
    bool: Boolean(flag) => *flag,
    String: Text(text) => text.clone(),
    Vec<String>: List(items) => items.clone(),
    f64: Double(n) => *n,
    i16: Number(n) => (*n).clamp(i16::MIN.into(), i16::MAX.into()) as i16,
    i32: Number(n) => (*n).clamp(i32::MIN.into(), i32::MAX.into()) as i32,
    i64: Number(n) => *n,
    u32: Number(n) => (*n).clamp(0, u32::MAX.into()) as u32,
    u64: Number(n) => u64::try_from(*n).unwrap_or(0),
    usize: Number(n) => usize::try_from(*n).unwrap_or(0),
}

/// The conversion for a limit that a negative number turns off.
pub(super) fn non_negative<T: TryFrom<u64>>(n: i64) -> Option<T> {
    u64::try_from(n).ok()?.try_into().ok()
}

/// The conversion for a setting that an empty text leaves unset.
pub(super) fn non_empty(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.is_empty())
}
