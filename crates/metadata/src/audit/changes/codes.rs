//! Finds the result of each entry of a request in its response.

use std::collections::{HashMap, VecDeque};
use std::hash::Hash;

/// The error codes of a response, by the key of their resource.
///
/// A request can name a resource twice. Some APIs then answer each entry, and a later refusal must not hide an earlier change.
/// Others answer once for all entries.
pub(super) struct Codes<K>(HashMap<K, (i16, VecDeque<i16>)>);

impl<K: Eq + Hash> Codes<K> {
    /// The code for the next entry of the request with this key. The last code of a key also counts for all further entries.
    pub(super) fn take(&mut self, key: &K) -> Option<i16> {
        let (code, later) = self.0.get_mut(key)?;
        let next = later.pop_front().unwrap_or(*code);
        Some(std::mem::replace(code, next))
    }
}

impl<K: Eq + Hash> FromIterator<(K, i16)> for Codes<K> {
    fn from_iter<I: IntoIterator<Item = (K, i16)>>(results: I) -> Codes<K> {
        let mut codes: HashMap<K, (i16, VecDeque<i16>)> = HashMap::new();
        for (key, code) in results {
            codes
                .entry(key)
                .and_modify(|(_, later)| later.push_back(code))
                .or_insert((code, VecDeque::new()));
        }
        Codes(codes)
    }
}
