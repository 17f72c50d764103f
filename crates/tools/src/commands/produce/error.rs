//! The errors in the input of `ringlog produce`.

use thiserror::Error;

use super::encode::EncodingError;
use crate::schemas::json::without_position;

const FORM: &str = r#"--json needs lines such as {"key":"k","value":"v"}"#;

/// The reasons why a line is not a record.
#[derive(Debug, Error)]
pub(super) enum RecordError {
    #[error("the key separator {0:?} is missing")]
    NoSeparator(String),
    // The parser sees only one line, so its own count of lines would mislead.
    #[error("{} in column {}: {FORM}", without_position(why), why.column())]
    JsonSyntax { why: serde_json::Error },
    #[error(
        "{FORM}, each a whole object: convert the input with `jq -c .`, or with `jq -c '.[]'` if it is an array"
    )]
    NotAnObject,
    #[error("{FORM}; omit --json to write the line as it is")]
    NoValue,
    #[error("the field {name:?}: {why}")]
    Field { name: String, why: FieldError },
    #[error(transparent)]
    Encoding(#[from] EncodingError),
}

/// The reasons why a field of a JSON line is not a key, a value or a list of headers.
#[derive(Debug, Error)]
pub(super) enum FieldError {
    #[error(r#"it has half of a surrogate pair: write bytes as {{"base64":"…"}}"#)]
    LoneSurrogate,
    // The caller ends the sentence.
    #[error("base64: {}", .0.to_string().trim_end_matches('.'))]
    Base64(base64::DecodeError),
    #[error(r#"give pairs such as [["name","value"]], or an object"#)]
    NotPairs,
}

/// A header without a name in `--header`.
#[derive(Debug, Error)]
#[error("the header has no name: write NAME=VALUE")]
pub(super) struct UnnamedHeader;
