//! The plans and changes of some commands, for the console. Nothing here prints.

pub use super::operate::changes::*;
pub use super::produce::encode::{Encoder, EncodingError};
pub use super::quota::{QuotaError, QuotaPlan, entity_of, parse_quota};
pub use crate::net::users::NewUser;
