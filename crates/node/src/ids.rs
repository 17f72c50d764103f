//! New ids for topics, ACLs and directories.

use crate::base::TopicId;
use crate::io::random;

/// Random topic ids, in Kafka's form.
pub fn fresh_ids(count: usize) -> Vec<TopicId> {
    (0..count).map(|_| fresh_id()).collect()
}

/// A random UUID (RFC 4122, version 4). Its text never begins with a dash, because tools would read that as an option.
pub fn fresh_id() -> TopicId {
    loop {
        let mut bytes: [u8; 16] = random::bytes();
        bytes[6] = bytes[6] & 0x0f | 0x40;
        bytes[8] = bytes[8] & 0x3f | 0x80;
        let id = TopicId(bytes);
        if !id.to_string().starts_with('-') {
            return id;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fresh_ids_differ_and_do_not_look_like_options() {
        let ids = fresh_ids(500);
        for id in &ids {
            assert!(!id.to_string().starts_with('-'));
            assert_eq!(ids.iter().filter(|other| *other == id).count(), 1);
        }
    }
}
