//! Fuzz entries of certificates. No input may cause a panic.

use std::sync::LazyLock;

use super::{Rules, alternative_names, is_authority, subject};

static RULES: LazyLock<Rules> = LazyLock::new(|| {
    let rules = "RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/L,RULE:^O=(.*)$/$1/U,DEFAULT";
    Rules::parse(rules).expect("valid rules")
});

/// A certificate of a client, from its bytes to the name of its user.
pub fn fuzz_certificate(bytes: &[u8]) {
    assert!(alternative_names(bytes).len() <= bytes.len());
    is_authority(bytes);
    if let Some(subject) = subject(bytes) {
        assert!(RULES.user(&subject).is_some(), "the last rule fits all");
    }
}
