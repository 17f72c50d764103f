//! The files of `make.sh`, and the settings that name them.

/// The answers of Kafka and of Ringlog. A text is a part of Ringlog's refusal.
#[derive(Clone, Copy, Debug)]
pub enum Verdict {
    Both,
    Neither(&'static str),
    /// A difference that docs/reference/compatibility.md names.
    OnlyKafka(&'static str),
    /// Ringlog accepts it. Kafka does not, or only with some releases of Java, so it is not asked.
    Ringlog,
}

use Verdict::*;

/// A keystore, a truststore, and whether the owner of the first gets in: as a broker, and as a client.
///
/// A store is a file and its settings, with `;` between them. The type follows the file's name, and the password is `secret`. An
/// empty value leaves a setting out.
#[rustfmt::skip]
pub const PEERS: &[(&str, &str, Verdict)] = &[
    // Keys and signatures.
    ("rsa.pem", "ca.crt", Both),
    ("ec.pem", "ca.crt", Both),
    ("p384.pem", "ca.crt", Both),
    ("p521.pem", "ca.crt", Both),
    ("by-ca521.pem", "ca521.crt", Both),
    ("by-ca521-sha256.pem", "ca521.crt", Both),
    ("by-keytool.pem", "keytool.p12", Both),
    ("ed25519.pem", "ca.crt", Ringlog),
    ("rsa1024.p12", "ca.crt", OnlyKafka("its key is RSA with 1024 bits")),
    ("sha1.pem", "ca.crt", OnlyKafka("such as SHA-1")),
    ("pss.pem", "ca.crt", Both),
    ("pss-long.pem", "ca.crt", OnlyKafka("rsa_pss_saltlen:32")),
    ("k256.pem", "ca.crt", Neither("EC with the curve 1.3.132.0.10")),
    ("mixed.pem", "ca.crt", Neither("mixed.pem: the private key must belong to the first certificate")),
    // X.509 version 1.
    ("v1.pem", "ca.crt", Both),
    ("v1-ec.pem", "ca.crt", Both),
    ("by-ca-v1.pem", "ca-v1.crt", Both),
    ("by-middle.pem", "ca.crt", Both),
    ("by-middle.pem", "middle.crt", Both),
    ("self-v1.pem", "self-v1.crt", Both),
    // Java's client shows no certificate whose issuer the broker does not name.
    ("v1-ec.pem", "v1-ec.crt", Ringlog),
    ("v1-ec.pem", "ca521.crt", Neither("its issuer is unknown: add the CA CN=ca,O=Tests to ")),
    ("by-ca-v1.pem", "ca.crt", Neither("its issuer is unknown")),
    ("v1-expired.pem", "ca.crt", Neither("2020-01-01T00:00:00Z to 2021-01-01T00:00:00Z")),
    ("v1-early.pem", "ca.crt", Neither("is not valid yet")),
    ("by-forger.pem", "ca.crt", Neither("a signature in its certificate chain is invalid")),
    ("by-too-deep.pem", "ca.crt", Neither("path len constraint violated")),
    ("by-middle-v1.pem", "ca.crt", Neither("signed by CN=middle-v1,O=Tests, which is not a CA")),
    ("by-middle-v1.pem", "middle-v1.crt", OnlyKafka("is not a CA")),
    // Self-signed peers, and extensions.
    ("alone.pem", "alone.crt", Both),
    ("keytool.p12", "keytool.crt", Both),
    ("by-alone.pem", "alone.crt", Neither("is not a CA")),
    ("same-name.pem", "alone.crt", Neither("it is self-signed, and not in the truststore")),
    ("says-ca.pem", "ca.crt", Both),
    ("any-purpose.pem", "ca.crt", Both),
    ("policy.pem", "ca.crt", Both),
    ("long-id.pem", "ca.crt", Both),
    ("mail-only.pem", "ca.crt", Neither("does not allow this purpose")),
    ("critical.pem", "ca.crt", Neither("unsupported critical extension")),
    ("self-critical.pem", "self-critical.crt", Both),
    ("reversed.pem", "reversed.crt", OnlyKafka("2090-01-01T00:00:00Z to 2020-01-01T00:00:00Z")),
    // The use of a peer's key.
    ("signs.pem", "ca.crt", Both),
    ("encrypts.pem", "ca.crt", Neither("issue it with keyUsage=digitalSignature")),
    ("certifies.pem", "ca.crt", Neither("issue it with keyUsage=digitalSignature")),
    ("ns-mail.pem", "ca.crt", Neither("issue it with nsCertType=")),
    ("self-certifies.pem", "self-certifies.crt", Both),
    // The extensions of intermediate authorities.
    ("by-for-any.pem", "ca.crt", Both),
    ("by-for-servers.pem", "ca.crt", Both),
    ("by-with-policy.pem", "ca.crt", Both),
    ("by-endless.pem", "ca.crt", Both),
    ("by-our-unit.pem", "ca.crt", Both),
    ("by-our-unit.pem", "our-unit.crt", Both),
    ("by-other-unit.pem", "ca.crt", Neither("name constraints do not permit")),
    ("by-other-unit.pem", "other-unit.crt", OnlyKafka("name constraints do not permit")),
    ("by-not-our-unit.pem", "ca.crt", Neither("name constraints do not permit")),
    // Encrypted PEM.
    ("SHA1-3DES.pem;key=secret", "ca.crt", Both),
    ("SHA1-RC2-40.pem;key=secret", "ca.crt", Both),
    ("SHA1-RC2-128.pem;key=secret", "ca.crt", Both),
    ("MD5-DES.pem;key=secret", "ca.crt", Both),
    ("aes.pem;key=secret", "ca.crt", Ringlog),
    ("aes192.pem;key=secret", "ca.crt", Ringlog),
    ("des3.pem;key=secret", "ca.crt", Ringlog),
    ("traditional.pem;key=secret", "ca.crt", Ringlog),
    ("SHA1-3DES.pem", "ca.crt", Neither("the private key is encrypted: set ssl.key.password")),
    ("SHA1-3DES.pem;key=guess", "ca.crt", Neither("is wrong: check ssl.key.password")),
    ("scrypt.pem;key=secret", "ca.crt", Neither("Ringlog does not support: export it again")),
    // PKCS12, JKS and JCEKS.
    ("openssl3.p12", "java17-trust.p12", Both),
    ("openssl1.p12", "java8-trust.p12", Both),
    ("java17.p12;type=JKS", "java17-trust.p12;type=JKS", Both),
    ("java8.p12", "trust.jks;type=PKCS12", Both),
    ("des3.p12", "trust.jks;password=", Both),
    ("sha384.p12", "open-trust.p12;password=", Both),
    ("sha512-224.p12", "ca.crt", Both),
    ("sha512-256.p12", "ca.crt", Both),
    ("no-mac.p12", "ca.crt", Both),
    ("chain.p12", "ca.crt", Both),
    ("two-keys.p12", "ca.crt", Both),
    ("p521.jks;type=PKCS12", "ca.crt", Both),
    ("own-password.jks;key=another", "ca.crt", Both),
    ("secrets.jceks;key=another", "secrets.jceks", Both),
    ("empty.p12;password=", "ca.crt", Ringlog),
    ("empty-rc2.p12;password=", "ca.crt", Ringlog),
    ("accents.p12;password=sécret", "ca.crt", Ringlog),
    ("accents-rc2.p12;password=sÃ©cret", "ca.crt", Ringlog),
    ("ec.pem", "unmarked.p12", Ringlog),
    ("ec.pem", "openssl3.p12", Neither("its issuer is unknown")),
    ("ec.pem", "java17-trust.p12;password=", Neither("it needs a password: set ssl.truststore.password")),
    ("ec.pem", "ca.der", Neither("ca.der: it is a single certificate in DER")),
    ("openssl1.p12;password=guess", "ca.crt", Neither("openssl1.p12: the password is wrong")),
    ("own-password.jks", "ca.crt", Neither("check ssl.key.password")),
    ("secrets.jceks", "ca.crt", Neither("check ssl.key.password")),
    ("trust.jks", "ca.crt", Neither("trust.jks: it has no private key")),
    ("cut.p12", "ca.crt", Neither("cut.p12: it is not a complete PKCS12 store")),
    ("missing.jks", "ca.crt", Neither("missing.jks: No such file")),
];

/// The same for certificates that name no broker.
#[rustfmt::skip]
pub const CLIENTS: &[(&str, &str, Verdict)] = &[
    ("inside.pem", "ca.crt", Both),
    ("outside.pem", "ca.crt", Neither("name constraints do not permit")),
    ("outside.pem", "bound.crt", Both),
    ("renamed.pem", "ca.crt", Both),
    ("person.pem", "ca.crt", Both),
    ("near.pem", "ca.crt", Both),
    ("far.pem", "ca.crt", Neither("name constraints do not permit")),
    ("our-mail.pem", "ca.crt", Both),
    ("other-mail.pem", "ca.crt", Neither("name constraints do not permit")),
    ("other-mail.pem", "network.crt", Both),
    ("by-padded.pem", "ca.crt", Both),
    ("uri.pem", "ca.crt", OnlyKafka("such as URIs")),
];

/// A broker's keystore, its further settings, those of a client that trusts `ca.crt`, and whether the client connects to `localhost`.
///
/// Settings lack their prefix `ssl.`, and have `;` between them.
#[rustfmt::skip]
pub const SETTINGS: &[(&str, &str, &str, Verdict)] = &[
    ("name-only.pem", "", "", Both),
    ("name-and-address.pem", "", "", Both),
    ("name-and-other-host.pem", "", "", Neither("it names other, but has no subjectAltName localhost")),
    ("other-name.pem", "", "endpoint.identification.algorithm=HTTPS", Neither("it names other-name")),
    ("other-name.pem", "", "endpoint.identification.algorithm=", Both),
    ("by-bound.pem", "", "", Neither("name constraints do not permit")),
    ("rsa.pem", "enabled.protocols=TLSv1.2,TLSv1.1,TLSv1", "", Both),
    ("rsa.pem", "enabled.protocols=TLSv1.2,TLSv1.1,TLSv1", "enabled.protocols=TLSv1.3", Neither("no TLS version in common")),
    ("rsa.pem", "enabled.protocols=SSLv2Hello,SSLv3,TLSv1.2", "enabled.protocols=TLSv1,TLSv1.2", Both),
    ("rsa.pem", "enabled.protocols=", "enabled.protocols=", Both),
    ("rsa.pem", "enabled.protocols=TLSv1.2,TLSv1.2", "", Both),
    ("rsa.pem", "enabled.protocols=TLSv1.1", "", Ringlog),
    ("rsa.pem", "enabled.protocols=TLS1.2", "", Neither("choose from TLSv1.2 and TLSv1.3")),
    ("rsa.pem", "protocol=TLS", "protocol=TLSv1.2", Both),
    ("rsa.pem", "protocol=SSL", "protocol=TLS", Both),
    ("rsa.pem", "protocol=TLSv1.2", "enabled.protocols=TLSv1.3", Both),
    ("rsa.pem", "cipher.suites=TLS_RSA_WITH_AES_256_CBC_SHA,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "", Both),
    ("rsa.pem", "cipher.suites=TLS_AES_256_GCM_SHA384,TLS_AES_256_GCM_SHA384", "", Both),
    ("rsa.pem", "cipher.suites=TLS_AES_256_GCM_SHA384", "cipher.suites=TLS_AES_128_GCM_SHA256", Neither("no cipher suite in common")),
    ("rsa.pem", "cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA384", "", Ringlog),
    ("rsa.pem", "cipher.suites=AES256-SHA", "", Neither("contains no valid Java cipher suite name")),
    ("two-keys.p12", "", "cipher.suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", Both),
    ("two-keys.p12", "", "cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", Both),
    ("rsa.pem", "secure.random.implementation=SHA1PRNG", "secure.random.implementation=NativePRNG", Both),
    ("rsa.pem", "keymanager.algorithm=PKIX;trustmanager.algorithm=SunX509", "trustmanager.algorithm=X.509", Both),
    ("rsa.pem", "allow.dn.changes=true;allow.san.changes=TRUE", "", Both),
    ("rsa.pem", "engine.factory.class=org.apache.kafka.common.security.ssl.CommonNameLoggingSslEngineFactory", "", Both),
    ("rsa.pem", "provider=SunJSSE;client.auth=none", "protocol=TLSv1.3", Both),
    ("rsa.pem", "client.auth=requested", "", Both),
    ("rsa.pem", "client.auth=required", "", Neither("the peer sent no certificates")),
    ("rsa.pem", "client.auth=REQUIRED", "", Neither("ssl.client.auth")),
];
