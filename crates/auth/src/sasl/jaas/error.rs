//! The syntax errors of `sasl.jaas.config` and of JAAS files.

use thiserror::Error;

/// A syntax error. It has no part of the text, because values are secrets.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("{}", self.message())]
pub enum JaasError {
    Empty,
    NoModule,
    SeveralModules,
    NoFlag,
    NoSemicolon,
    MalformedOption,
    UnclosedQuote,
    MalformedSection,
    DuplicateSection,
    UnclosedSection,
}

impl JaasError {
    /// The released `Entry::parse` returns this text, so it must be static.
    pub(super) fn message(self) -> &'static str {
        match self {
            JaasError::Empty => "it is empty",
            JaasError::NoModule => "it must begin with the class of a login module",
            JaasError::SeveralModules => "it must have only one login module",
            JaasError::NoFlag => "the word 'required' must follow the login module",
            JaasError::NoSemicolon => "the options of a login module must end with a semicolon",
            JaasError::MalformedOption => "options must have the form name=\"value\"",
            JaasError::UnclosedQuote => "a quote is missing",
            JaasError::MalformedSection => {
                "a section must begin with its name and a brace, as in KafkaServer {"
            }
            JaasError::DuplicateSection => {
                "an earlier section has the same name: remove one of them"
            }
            JaasError::UnclosedSection => {
                "expected a login module, or }; at the end of the section"
            }
        }
    }
}
