//! Fuzz entries of certificates. No input may cause a panic.

use std::sync::LazyLock;

use super::passwords::{Budget, Passwords};
use super::restated::Restated;
use super::x509::Certificate;
use super::{Rules, alternative_names, ber, constraints, contents, is_authority, leaf, subject};

static RULES: LazyLock<Rules> = LazyLock::new(|| {
    let rules = "RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/L,RULE:^O=(.*)$/$1/U,DEFAULT";
    rules.parse::<Rules>().expect("valid rules")
});

/// A certificate of a client, from its bytes to the name of its user.
pub fn fuzz_certificate(bytes: &[u8]) {
    assert!(alternative_names(bytes).len() <= bytes.len());
    is_authority(bytes);
    if let Some(subject) = subject(bytes) {
        assert!(RULES.user(&subject).is_some(), "the last rule fits all");
    }
    leaf::names_host(bytes, "broker.example.org");
    leaf::missing_usage(bytes, leaf::Role::Client);
    constraints::allow(&[bytes; 3]);
    let Some(original) = Certificate::parse(bytes) else {
        return;
    };
    let _ = (original.names(), original.dates(), original.key_kind());
    let peer = Restated::peer(bytes, Some("broker.example.org"));
    for restated in [peer, Restated::bare(bytes), Restated::signer(bytes)]
        .into_iter()
        .flatten()
    {
        let new = Certificate::parse(&restated.certificate).expect("a certificate");
        assert_eq!(
            (new.subject(), new.issuer()),
            (original.subject(), original.issuer())
        );
        assert_eq!(
            (new.key_info(), new.dates()),
            (original.key_info(), original.dates())
        );
    }
}

/// A keystore or a truststore in any format. Without a password, no checksum keeps a changed file from its readers.
#[doc(hidden)]
pub fn fuzz_keystore(bytes: &[u8]) {
    /// Enough for a small file, and little enough for many runs.
    const ITERATIONS: u32 = 100;
    for of_store in ["", "secret"] {
        let mut passwords = Passwords::of_keystore(of_store, Some("secret"));
        passwords.budget = Budget(ITERATIONS);
        if let Ok(contents) = contents(bytes, &mut passwords) {
            assert!(contents.trusted.len() <= contents.certificates.len());
            let _ = contents.identities();
        }
    }
    if let Some(der) = ber::to_der(bytes) {
        assert_eq!(ber::to_der(&der), Some(der));
    }
}
