use rustls::sign::{CertifiedKey, SingleCertAndKey};

use super::*;
use crate::metadata::config::Place;
use crate::sasl::Secret;

const VERSIONS: [&str; 2] = ["TLSv1.2", "TLSv1.3"];

fn store(name: &str) -> Keystore {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    Keystore {
        place: Place::File(format!("{root}/tests/certificates/trust/{name}")),
        password: Secret("secret".to_owned()),
        key_password: None,
    }
}

/// With a truststore, it requires certificates.
fn listener(identity: &str, trusted: Option<&str>) -> Tls {
    Tls {
        identity: store(identity),
        authorities: trusted.map(store),
        client_certificates: ClientCertificates::Required,
        rules: String::new(),
        versions: VERSIONS.map(str::to_owned).into(),
        suites: Vec::new(),
        allows_kernel: false,
    }
}

fn client(identity: Option<&str>, trusted: &str, version: &str) -> PeerTls {
    PeerTls {
        identity: identity.map(store),
        authorities: store(trusted),
        own: None,
        checks_host: true,
        versions: vec![version.to_owned()],
        suites: Vec::new(),
    }
}

fn connects(client: &PeerTls, host: &str, listener: &Tls) -> bool {
    build_client_config(client).expect("valid settings");
    let server = build_server_config(listener).expect("valid settings");
    shake_hands(client, host, Arc::new(server)).is_ok()
}

#[test]
fn a_node_connects_with_its_old_key_while_the_new_one_is_unusable() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("node.pem");
    let mut settings = client(Some("by-root.pem"), "root.pem", "TLSv1.3");
    let place = &mut settings.identity.as_mut().unwrap().place;
    let own = Place::File(path.display().to_string());
    let Place::File(original) = std::mem::replace(place, own) else {
        panic!("not a file");
    };
    assert!(client_session(&settings, "localhost").is_err());

    std::fs::copy(original, &path).unwrap();
    load_client_config(&settings).unwrap();
    std::fs::write(&path, "half of a file").unwrap();
    let server = build_server_config(&listener("by-root.pem", Some("root.pem")));
    let server = Arc::new(server.unwrap());
    let session = client_session(&settings, "localhost").unwrap();
    exchange(session, server.clone()).unwrap();
    // A validation judges the files as they are.
    assert!(shake_hands(&settings, "localhost", server).is_err());
}

#[test]
fn a_node_without_a_truststore_is_told_to_set_one() {
    let mut node = client(Some("by-root.pem"), "root.pem", "TLSv1.3");
    node.authorities = PeerTls::of_system().authorities;
    // With this, the test also works on a host without CA certificates.
    node.own = Some(store("keytool.pem"));
    let mut server = listener("by-root.pem", Some("root.pem"));
    let config = Arc::new(build_server_config(&server).unwrap());
    let by_node = shake_hands(&node, "localhost", config).unwrap_err();
    server.authorities = Some(node.authorities);
    let by_listener = build_server_config(&server).unwrap_err();
    for said in [by_node.to_string(), by_listener.to_string()] {
        assert!(
            said.contains("set ssl.truststore.location") && !said.contains("/etc/"),
            "{said}"
        );
    }
}

/// The truststore, the peer's keystore, and whether the peer gets in. Kafka decides the same, except where a comment says so.
const CASES: &[(&str, &str, bool)] = &[
    ("root.pem", "by-root.pem", true),
    ("root.pem", "root.pem", true),
    ("root.pem", "by-middle.pem", true),
    ("root.pem", "by-middle-no-signer.pem", false),
    ("root.pem", "by-leaf.pem", false),
    ("root.pem", "keytool.pem", false),
    ("root-v1.pem", "by-root-v1.pem", true),
    ("root.pem", "by-leaf-v1.pem", false),
    ("no-signer.pem", "by-no-signer.pem", false),
    ("keytool.pem", "keytool.pem", true),
    ("keytool.pem", "by-keytool.pem", false),
    ("keytool-p256.p12", "keytool-p256.p12", true),
    ("keytool-p256.p12", "keytool-p256.pem", true),
    ("keytool-p384.jks", "keytool-p384.jks", true),
    ("leaf.pem", "leaf.pem", true),
    ("leaf.pem", "by-leaf.pem", false),
    ("leaf.pem", "by-root.pem", false),
    ("chain.p12", "chain.p12", true),
    ("chain.p12", "by-root.pem", false),
    ("chain.p12", "by-leaf.pem", false),
    ("chain.jks", "chain.jks", true),
    ("chain.jks", "by-root.pem", false),
    ("chain.jks", "by-leaf.pem", false),
    ("entry.p12", "by-root.pem", true),
    ("entry.jks", "by-root.pem", true),
    // Java lets these two in.
    ("leaf-v1.pem", "by-leaf-v1.pem", false),
    ("expired.pem", "expired.pem", false),
    // Java finds no entry in this store.
    ("unmarked.p12", "by-root.pem", true),
];

#[test]
fn only_authorities_vouch_for_other_clients() {
    for &(trusted, peer, is_accepted) in CASES {
        for version in VERSIONS {
            let client = client(Some(peer), "root.pem", version);
            let found = connects(&client, "localhost", &listener("leaf.pem", Some(trusted)));
            assert_eq!(found, is_accepted, "{trusted} {peer} {version}");
        }
    }
}

#[test]
fn only_authorities_vouch_for_other_servers() {
    for &(trusted, peer, is_accepted) in CASES {
        let listener = listener(peer, None);
        for version in VERSIONS {
            let mut client = client(None, trusted, version);
            let case = format!("{trusted} {peer} {version}");
            assert_eq!(
                connects(&client, "localhost", &listener),
                is_accepted,
                "{case}"
            );
            assert!(!connects(&client, "other", &listener), "{case}");
            client.checks_host = false;
            assert_eq!(connects(&client, "other", &listener), is_accepted, "{case}");
        }
    }
}

#[test]
fn a_server_may_be_named_by_its_address() {
    let client = client(None, "../authority.pem", VERSIONS[1]);
    assert!(connects(
        &client,
        "127.0.0.1",
        &listener("../broker.pem", None)
    ));
}

#[test]
fn a_client_needs_a_certificate_only_where_it_is_required() {
    let client = client(None, "root.pem", VERSIONS[1]);
    let mut listener = listener("leaf.pem", Some("keytool.pem"));
    assert!(!connects(&client, "localhost", &listener));
    listener.client_certificates = ClientCertificates::Requested;
    assert!(connects(&client, "localhost", &listener));
}

#[test]
fn a_keystore_that_cannot_work_is_refused_with_advice() {
    let refusal = |listener: &Tls| build_server_config(listener).unwrap_err().to_string();
    let mut listener = listener("unmarked.p12", None);
    assert!(refusal(&listener).contains("unmarked.p12: it has no private key"));

    // The first key counts. It lacks its public key, and must not get that of a stranger.
    let key = include_str!("../../../../tests/certificates/trust/keytool-p256.pem");
    let (key, _) = key.split_once("-----BEGIN CERTIFICATE").unwrap();
    let other = include_str!("../../../../tests/certificates/trust/leaf.pem");
    listener.identity.place = Place::Text(Secret([key, other].concat()));
    assert!(refusal(&listener).contains("must belong to the first certificate"));
}

/// The signature covers the original, not the certificate that webpki gets.
#[test]
fn each_byte_of_a_version_1_certificate_counts() {
    use rustls::pki_types::UnixTime;
    use rustls::server::danger::ClientCertVerifier;
    let trust = Trust::new(Stores::default().trusted(&store("root.pem")).unwrap()).unwrap();
    let verifier = Clients {
        trust,
        is_required: true,
    };
    let accepts = |der: &[u8]| {
        verifier
            .verify_client_cert(&der.into(), &[], UnixTime::now())
            .is_ok()
    };
    let original = read_own_certificate(&store("leaf-v1.pem")).unwrap();
    assert!(accepts(&original));
    for at in 0..original.len() {
        let mut changed = original.clone();
        changed[at] ^= 1;
        assert!(!accepts(&changed), "{at}");
    }
}

/// Certificates are public, so anyone can show one.
#[test]
fn an_entry_counts_only_with_its_key() {
    let shown_with = |owner: &str| {
        let first = |name| {
            Identities::read(&Stores::default(), &store(name))
                .unwrap()
                .0
                .remove(0)
        };
        let (chain, key) = (first("keytool.pem").cert.clone(), first(owner).key.clone());
        Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key)))
    };
    for (owner, is_accepted) in [("keytool.pem", true), ("leaf.pem", false)] {
        for version in VERSIONS {
            let client = client(None, "keytool.pem", version);
            let mut server = build_server_config(&listener("keytool.pem", None)).unwrap();
            server.cert_resolver = shown_with(owner);
            let result = shake_hands(&client, "localhost", Arc::new(server));
            assert_eq!(result.is_ok(), is_accepted, "server {owner} {version}");

            let mut client = build_client_config(&client).unwrap();
            client.client_auth_cert_resolver = shown_with(owner);
            let client = ClientConnection::new(Arc::new(client), "localhost".try_into().unwrap());
            let server =
                build_server_config(&listener("keytool.pem", Some("keytool.pem"))).unwrap();
            let result = exchange(client.unwrap(), Arc::new(server));
            assert_eq!(result.is_ok(), is_accepted, "client {owner} {version}");
        }
    }
}
