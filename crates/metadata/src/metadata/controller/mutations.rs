//! The quota `controller_mutation_rate`: how many partitions a client may create and delete (KIP-599).

use super::ApiError;
use crate::protocol::{ApiKey, ErrorCode};

/// The remaining quota of a request for creating and deleting partitions.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Mutations {
    /// The tokens that the client had before the request; none without a quota.
    tokens: Option<f64>,
    is_strict: bool,
    taken: usize,
    was_refused: bool,
}

impl Mutations {
    /// For clients without a quota.
    pub fn unlimited() -> Mutations {
        Mutations {
            tokens: None,
            is_strict: false,
            taken: 0,
            was_refused: false,
        }
    }

    /// For a client with so many tokens. Requests in old versions are not strict: they do not know the error, so the
    /// client is only throttled.
    pub fn of(tokens: f64, is_strict: bool) -> Mutations {
        Mutations {
            tokens: Some(tokens),
            is_strict,
            ..Mutations::unlimited()
        }
    }

    /// The same for a request in this version. Only three APIs count.
    #[doc(hidden)]
    pub fn of_request(tokens: f64, api: ApiKey, version: i16) -> Mutations {
        let strict_from = match api {
            ApiKey::CreateTopics => 6,
            ApiKey::DeleteTopics => 5,
            ApiKey::CreatePartitions => 3,
            _ => return Mutations::unlimited(),
        };
        Mutations::of(tokens, version >= strict_from)
    }

    /// Counts partitions to create or delete. The last ones may exceed the quota, whatever their number.
    pub fn take(&mut self, partitions: usize) -> Result<(), ApiError> {
        let is_used_up = |tokens: f64| tokens - (self.taken as f64) < 0.0;
        if self.is_strict && self.tokens.is_some_and(is_used_up) {
            self.was_refused = true;
            let message = "The throttling quota has been exceeded.";
            return Err(ApiError::new(ErrorCode::ThrottlingQuotaExceeded, message));
        }
        self.taken += partitions;
        Ok(())
    }

    /// The number of partitions that count.
    pub fn taken(&self) -> usize {
        self.taken
    }

    /// True if the client must wait before its next request. A request that the quota does not count never waits for it.
    pub fn throttles(&self) -> bool {
        self.was_refused || (self.tokens.is_some() && !self.is_strict)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_quota_refuses_only_once_it_is_used_up() {
        // (tokens, strict, partitions of each topic, topics that are refused, partitions that count, throttled)
        type Case = (f64, bool, &'static [usize], usize, usize, bool);
        let cases: [Case; 5] = [
            (5.0, true, &[3, 100], 0, 103, false),
            (5.0, true, &[6, 1, 1], 2, 6, true),
            (0.0, true, &[1, 1], 1, 1, true),
            (-0.5, true, &[1], 1, 0, true),
            (-0.5, false, &[1, 7], 0, 8, true),
        ];
        for (tokens, is_strict, topics, refused, taken, throttles) in cases {
            let mut mutations = Mutations::of(tokens, is_strict);
            let results = topics.iter().map(|partitions| mutations.take(*partitions));
            assert_eq!(results.filter(Result::is_err).count(), refused);
            assert_eq!(
                (mutations.taken(), mutations.throttles()),
                (taken, throttles)
            );
        }
        assert!(!Mutations::unlimited().throttles());
    }
}
