//! A row of the settings tables, and the macros that turn rows into definitions and typed fields.

use super::def::{Check, ConfigDef, ConfigType, Status};

/// A table of settings, as a `&[Setting]`.
///
/// ```text
/// /// The description for DescribeConfigs and the manual.
/// TYPE "name" = "default", modifier, modifier(argument) => field: Type as conversion { synonyms };
/// ```
///
/// Only the type and the name are required.
///
/// | part | meaning |
/// | --- | --- |
/// | description | A row without one is a Kafka setting that has no effect in Ringlog. |
/// | type | `boolean`, `string`, `short`, `int`, `long`, `double`, `list`, `class` or `password`. |
/// | modifiers | Methods of [`Setting`], such as `at_least(1)` and `dynamic`. |
/// | field | The field in the struct of a [`table!`]. A setting without a default needs an `Option`. |
/// | conversion | A function from the setting's value to the field's type. It is in the file of the struct. |
/// | synonyms | The rows of the broker settings that supply the default of a topic or group setting, the strongest first. The type `same` copies the enclosing row. |
macro_rules! rows {
    ($(
        $(#[doc = $doc:literal])*
        $kind:ident $name:literal $(= $default:literal)? $(, $modifier:ident $(($($argument:tt)*))?)*
        $(=> $(#[$attribute:meta])* $field:ident: $type:ty $(as $conversion:path)?)?
        $({$(
            $(#[doc = $synonym_doc:literal])*
            $synonym_kind:ident $synonym:literal $(= $synonym_default:literal)?
            $(, $synonym_modifier:ident $(($($synonym_argument:tt)*))?)*;
        )*})?;
    )*) => {
        &[$({
            const ROW: $crate::setting::Setting = $crate::setting::Setting::NEW
                .$kind($name)
                .doc(concat!($($doc),*))
                $(.default($default))?
                $(.$modifier($($($argument)*)?))*
                $(.field(stringify!($field)))?;
            ROW$(.with_synonyms(const {
                &[$(
                    ROW.$synonym_kind($synonym)
                        .doc(concat!($($synonym_doc),*))
                        $(.default($synonym_default))?
                        $(.$synonym_modifier($($($synonym_argument)*)?))*
                ),*]
            }))?
        }),*]
    };
}
pub(crate) use rows;

/// One or more tables of [`rows`], and a macro that adds their fields to a struct with [`typed`].
///
/// The struct is declared elsewhere, because the types of its other fields need the tables.
macro_rules! table {
    (macro $with_fields:ident; $(const $table:ident = { $($rows:tt)* })+) => {
        $(pub(crate) const $table: &[$crate::setting::Setting] = $crate::setting::rows! { $($rows)* };)+

        macro_rules! $with_fields {
            ($declaration:tt) => {
                $crate::setting::typed! { $declaration $($($rows)*)+ }
            };
        }
        pub(crate) use $with_fields;
    };
}
pub(crate) use table;

/// A struct with the fields that the rows name, and its constructor.
///
/// The declaration lists only the other fields, each with the expression that computes it from the constructor's arguments.
/// The first argument has the values of the settings.
macro_rules! typed {
    (
        {
            $(#[$struct_attribute:meta])*
            pub struct $struct:ident {
                $($(#[$computed_attribute:meta])* $visibility:vis $computed:ident: $computed_type:ty = $value:expr,)*
            }
            fn new($values:ident: $values_type:ty $(, $argument:ident: $argument_type:ty)* $(,)?);
        }
        $(
            $(#[doc = $doc:literal])*
            $kind:ident $name:literal $(= $default:literal)? $(, $modifier:ident $(($($modifier_argument:tt)*))?)*
            $(=> $(#[$attribute:meta])* $field:ident: $type:ty $(as $conversion:path)?)?
            $({ $($synonyms:tt)* })?;
        )*
    ) => {
        $(#[$struct_attribute])*
        pub struct $struct {
            $($(#[$computed_attribute])* $visibility $computed: $computed_type,)*
            $($(
                #[doc = concat!("`", $name, "`.")]
                $(#[$attribute])*
                pub $field: $type,
            )?)*
        }

        impl $struct {
            fn new($values: $values_type $(, $argument: $argument_type)*) -> $struct {
                $struct {
                    $($computed: $value,)*
                    $($($field: {
                        let value = $values.read($name);
                        $(let value = $conversion(value);)?
                        value
                    },)?)*
                }
            }
        }
    };
}
pub(crate) use typed;

/// Everything that Ringlog knows about one setting.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    pub def: ConfigDef,
    /// The broker settings that supply the default, the strongest first (Kafka's `ServerTopicConfigSynonyms`).
    pub synonyms: &'static [Setting],
    /// True if Kafka accepts the setting at run time, but not from a file.
    pub is_run_time_only: bool,
    /// The unit of a synonym, relative to the setting whose default it supplies.
    pub(crate) unit: Unit,
    /// What a single node does if the setting asks for more than one replica.
    pub(crate) on_single_node: Option<&'static str>,
}

macro_rules! types {
    ($($method:ident => $kind:ident,)*) => {
        $(pub(crate) const fn $method(self, name: &'static str) -> Setting {
            let mut setting = Setting::NEW.same(name);
            setting.def.kind = ConfigType::$kind;
            setting
        })*
    };
}

impl Setting {
    pub(crate) const NEW: Setting = Setting {
        def: ConfigDef {
            name: "",
            kind: ConfigType::Unknown,
            default: None,
            check: Check::Any,
            status: Status::NotYet,
            dynamic: false,
            internal: false,
            doc: "",
        },
        synonyms: &[],
        is_run_time_only: false,
        unit: Unit::Same,
        on_single_node: None,
    };

    types! {
        boolean => Boolean,
        string => String,
        int => Int,
        short => Short,
        long => Long,
        double => Double,
        list => List,
        class => Class,
        password => Password,
    }

    /// A copy of this setting with another name.
    pub(crate) const fn same(mut self, name: &'static str) -> Setting {
        self.def.name = name;
        self
    }

    pub(crate) const fn doc(mut self, comment: &'static str) -> Setting {
        if !comment.is_empty() {
            self.def.doc = comment.trim_ascii();
            self.def.status = Status::InEffect;
        }
        self
    }

    pub(crate) const fn default(mut self, text: &'static str) -> Setting {
        self.def.default = Some(text);
        self
    }

    /// Fails the build if a setting with a field would be reported as without effect.
    pub(crate) const fn field(self, _name: &str) -> Setting {
        assert!(
            self.has_effect(),
            "a row with a field has an effect: describe it, and do not mark it not_yet"
        );
        self
    }

    /// Fails the build unless the synonyms have an effect exactly if this setting has one.
    pub(crate) const fn with_synonyms(mut self, mut synonyms: &'static [Setting]) -> Setting {
        self.synonyms = synonyms;
        while let [synonym, rest @ ..] = synonyms {
            assert!(
                synonym.has_effect() == self.has_effect(),
                "a synonym has an effect exactly if its setting has one"
            );
            synonyms = rest;
        }
        self
    }

    pub const fn has_effect(&self) -> bool {
        matches!(self.def.status, Status::InEffect)
    }

    pub(crate) const fn check(mut self, check: Check) -> Setting {
        self.def.check = check;
        self
    }

    pub(crate) const fn at_least(self, min: i64) -> Setting {
        self.check(Check::AtLeast(min))
    }

    pub(crate) const fn between(self, min: i64, max: i64) -> Setting {
        self.check(Check::Between(min, max))
    }

    pub(crate) const fn one_of(self, texts: &'static [&'static str]) -> Setting {
        self.check(Check::OneOf(texts))
    }

    /// A list without duplicates, which may be empty.
    pub(crate) const fn distinct(self) -> Setting {
        self.check(Check::Distinct {
            of: &[],
            empty: true,
        })
    }

    /// A list without duplicates, which may not be empty.
    pub(crate) const fn distinct_some(self) -> Setting {
        self.check(Check::Distinct {
            of: &[],
            empty: false,
        })
    }

    /// A broker setting that can change at run time.
    pub(crate) const fn dynamic(mut self) -> Setting {
        self.def.dynamic = true;
        self
    }

    pub(crate) const fn run_time_only(mut self) -> Setting {
        self.is_run_time_only = true;
        self
    }

    /// DescribeConfigs shows the setting only if it is set.
    pub(crate) const fn internal(mut self) -> Setting {
        self.def.internal = true;
        self
    }

    /// The setting has no effect, although it has a description.
    pub(crate) const fn not_yet(mut self) -> Setting {
        self.def.status = Status::NotYet;
        self
    }

    /// A synonym in minutes of a setting in milliseconds.
    pub(crate) const fn minutes(mut self) -> Setting {
        self.unit = Unit::Minutes;
        self
    }

    /// A synonym in hours of a setting in milliseconds.
    pub(crate) const fn hours(mut self) -> Setting {
        self.unit = Unit::Hours;
        self
    }

    /// A number of replicas. If it is above 1, a single node warns with this text.
    pub(crate) const fn single_node(mut self, instead: &'static str) -> Setting {
        self.on_single_node = Some(instead);
        self
    }
}

/// The conversion from the value of a broker setting to that of a topic setting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Unit {
    Same,
    /// From minutes to milliseconds.
    Minutes,
    /// From hours to milliseconds.
    Hours,
}

impl Unit {
    pub(crate) const fn to_ms(self, n: i64) -> i64 {
        match self {
            Unit::Same => n,
            Unit::Minutes => n.saturating_mul(60_000),
            Unit::Hours => n.saturating_mul(3_600_000),
        }
    }
}
