//! The versions and cipher suites of a side: those of its settings that are still safe.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

use super::error::TlsConfigError;
use super::secp521r1;

/// Java knows them, but refuses them by default, too.
const WEAK_VERSIONS: [&str; 4] = ["SSLv2Hello", "SSLv3", "TLSv1", "TLSv1.1"];

pub(super) struct Offer {
    pub provider: Arc<CryptoProvider>,
    pub versions: Vec<&'static SupportedProtocolVersion>,
    /// The parts of the settings that it lacks.
    pub warnings: Vec<String>,
}

impl Offer {
    /// Takes `ssl.enabled.protocols` and `ssl.cipher.suites`. An empty list allows all.
    #[allow(
        deprecated,
        reason = "ring has no post-quantum algorithms, but the alternatives take minutes to build"
    )]
    pub(super) fn new(
        version_names: &[String],
        suite_names: &[String],
    ) -> Result<Offer, TlsConfigError> {
        let mut warnings = Vec::new();
        let versions = versions(version_names, &mut warnings)?;
        let mut provider = rustls::crypto::ring::default_provider();
        provider.cipher_suites = suites(
            suite_names,
            provider.cipher_suites,
            &versions,
            &mut warnings,
        )?;
        provider.kx_groups.push(&secp521r1::Group);
        provider.signature_verification_algorithms = secp521r1::verifiers();
        Ok(Offer {
            provider: Arc::new(provider),
            versions,
            warnings,
        })
    }
}

fn versions(
    names: &[String],
    warnings: &mut Vec<String>,
) -> Result<Vec<&'static SupportedProtocolVersion>, TlsConfigError> {
    let (mut versions, mut weak) = (Vec::new(), Vec::new());
    for name in names {
        match name.as_str() {
            "TLSv1.2" => versions.push(&TLS12),
            "TLSv1.3" => versions.push(&TLS13),
            name if WEAK_VERSIONS.contains(&name) => weak.push(name),
            other => {
                let name = other.to_owned();
                return Err(TlsConfigError::UnknownVersion { name });
            }
        }
    }
    if !weak.is_empty() {
        let instead = if versions.is_empty() {
            ", so it uses TLSv1.2 and TLSv1.3"
        } else {
            ""
        };
        warnings.push(format!(
            "ssl.enabled.protocols has {}, which Ringlog does not support{instead}: upgrade any clients that do not \
             support a newer TLS version",
            weak.join(", ")
        ));
    }
    Ok(if versions.is_empty() {
        vec![&TLS13, &TLS12]
    } else {
        versions
    })
}

/// The named ones of `all`. Each that Ringlog lacks is weaker than those that it has, so these step in if no other is left.
fn suites(
    names: &[String],
    mut all: Vec<SupportedCipherSuite>,
    versions: &[&'static SupportedProtocolVersion],
    warnings: &mut Vec<String>,
) -> Result<Vec<SupportedCipherSuite>, TlsConfigError> {
    let is_lacked = |name: &&str| all.iter().all(|it| name_of(it) != *name);
    let lacked: Vec<&str> = names.iter().map(String::as_str).filter(is_lacked).collect();
    all.retain(|it| versions.contains(&it.version()));
    if names.is_empty() {
        return Ok(all);
    }
    if !names
        .iter()
        .any(|it| it.starts_with("TLS_") || it.starts_with("SSL_"))
    {
        let supported = all.iter().map(name_of).collect();
        return Err(TlsConfigError::UnknownSuites { supported });
    }
    if !lacked.is_empty() {
        warnings.push(format!(
            "ssl.cipher.suites has {}, which Ringlog does not support: clients need a cipher suite with ECDHE and either \
             GCM or CHACHA20, or a TLSv1.3 cipher suite",
            lacked.join(", ")
        ));
    }
    let (mut named, mut others): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|it| names.contains(&name_of(it)));
    // A suite of TLS 1.2 works with only one kind of key.
    let is_left = |key: &str| {
        named
            .iter()
            .any(|it| it.version() == &TLS13 || name_of(it).contains(key))
    };
    let lost = ["_RSA_", "_ECDSA_"].into_iter();
    let lost: Vec<_> = lost
        .filter(|key| lacked.iter().any(|it| it.contains(key)) && !is_left(key))
        .collect();
    others.retain(|it| named.is_empty() || lost.iter().any(|key| name_of(it).contains(key)));
    if !others.is_empty() {
        warnings.push(format!(
            "ssl.cipher.suites leaves no usable cipher suite, so Ringlog allows {}: add one of them to the setting",
            listed(&others)
        ));
    }
    named.extend(others);
    Ok(named)
}

/// Java's names are the registered ones.
fn name_of(suite: &SupportedCipherSuite) -> String {
    suite
        .suite()
        .as_str()
        .unwrap_or_default()
        .replace("TLS13_", "TLS_")
}

fn listed(suites: &[SupportedCipherSuite]) -> String {
    suites.iter().map(name_of).collect::<Vec<_>>().join(", ")
}

#[test]
fn ringlogs_suites_step_in_only_if_no_named_one_works() {
    const RSA: &str = "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384";
    const EC: &str = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384";
    const OLD: &str = "TLS_RSA_WITH_AES_128_CBC_SHA";
    const NEW: &str = "TLS_AES_128_GCM_SHA256";
    let offer = |versions: &[&str], suites: &[&str]| {
        let [versions, suites] =
            [versions, suites].map(|all| all.iter().map(|it| it.to_string()).collect::<Vec<_>>());
        let offer = Offer::new(&versions, &suites).map_err(|why| why.to_string());
        offer.map(|it| {
            (
                it.versions.len(),
                it.provider.cipher_suites.len(),
                it.warnings.len(),
            )
        })
    };
    for (versions, suites, expected) in [
        (&[][..], &[][..], (2, 9, 0)),
        (&["TLSv1.2", "TLSv1.1", "TLSv1"], &[], (1, 6, 1)),
        (&["TLSv1"], &[], (2, 9, 1)),
        (&[], &[RSA], (2, 1, 0)),
        (&[], &[RSA, OLD], (2, 1, 1)),
        (&[], &[NEW, OLD], (2, 1, 1)),
        (&[], &[EC, OLD], (2, 4, 2)),
        (&[], &[OLD], (2, 9, 2)),
        (&["TLSv1.3"], &[RSA], (1, 3, 1)),
    ] {
        assert_eq!(
            offer(versions, suites),
            Ok(expected),
            "{versions:?} {suites:?}"
        );
    }
    assert!(offer(&["TLS1.3"], &[]).unwrap_err().contains("choose from"));
    assert!(offer(&[], &["AES128-SHA"]).unwrap_err().contains(NEW));
}
