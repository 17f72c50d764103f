//! Fuzz entries of the rules that find a user's name, of the hosts in ACLs, and of password hashes. An input with a rule also has a
//! line to apply it to.

use crate::access::Range;
use crate::base::fuzz::{Parser, lines, texts};
use crate::certificates;
use crate::sasl::{kerberos, verifier};

pub const RULES: &[Parser] = &[
    Parser {
        entry: |bytes| fuzz_subject_rules(bytes).is_some(),
        seeds: || {
            texts(&[
                "RULE:^CN=(.*?),OU=a\\/b.*$/$1/L, DEFAULT\nCN=Ann,OU=a/b,O=c",
                "RULE:CN=([a-z]+)(,O=(.))?/$1@$30\\$/U\nCN=ann,O=x",
            ])
        },
    },
    Parser {
        entry: |bytes| fuzz_kerberos_rules(bytes).is_some(),
        seeds: || {
            texts(&[
                "RULE:[2:$1@$0](app@.*)s/(.)@HOME/$1/g/U\napp/host@HOME",
                "RULE:[1:$1](a.*)L,DEFAULT\nBob@HOME",
            ])
        },
    },
    Parser {
        entry: |bytes| fuzz_range(bytes).is_some(),
        seeds: || texts(&["10.1.0.7/16", "2001:db8::7/128", "::ffff:10.0.0.1/0"]),
    },
    Parser {
        entry: |bytes| fuzz_verifiers(bytes).is_some(),
        seeds: || {
            let key = "WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=";
            texts(&[&format!(
                "an.administrator@example.org:SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==${key}:{key}, "
            )])
        },
    },
];

/// A later rule does not change the user that an earlier one finds.
fn fuzz_subject_rules(bytes: &[u8]) -> Option<()> {
    let [text, subject] = lines(bytes)?;
    let user = text.parse::<certificates::Rules>().ok()?.user(subject);
    if let Ok(longer) = format!("{text},DEFAULT").parse::<certificates::Rules>() {
        let expected = user.unwrap_or_else(|| subject.to_owned());
        assert_eq!(longer.user(subject), Some(expected));
    }
    Some(())
}

/// No user looks like a principal.
fn fuzz_kerberos_rules(bytes: &[u8]) -> Option<()> {
    let [text, principal] = lines(bytes)?;
    let rules = kerberos::Rules::compile(text.split(',').map(str::to_owned).collect());
    let user = rules.ok()?.user_of(principal, "HOME").ok()?;
    assert!(!user.contains(['/', '@']), "{user}");
    Some(())
}

/// A range has the address that it is written with.
fn fuzz_range(bytes: &[u8]) -> Option<()> {
    let [text] = lines(bytes)?;
    let range = text.parse::<Range>().ok()?;
    let (address, _) = text.split_once('/').expect("a range has a length");
    assert!(range.contains(address.parse().expect("a range has an address")));
    Some(())
}

/// Credentials are the same after they have been printed and parsed again.
fn fuzz_verifiers(bytes: &[u8]) -> Option<()> {
    let credentials = verifier::parse(str::from_utf8(bytes).ok()?).ok()?;
    let printed = Vec::from_iter(credentials.iter().map(verifier::format));
    assert_eq!(verifier::parse(&printed.join(",")), Ok(credentials));
    Some(())
}

#[test]
fn changed_rules_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(RULES, 600);
}
