use std::fs;
use std::os::unix::fs::PermissionsExt;

use clap::Parser;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, KeyPair,
};
use ringlog_security::tls::expiry;
use tempfile::TempDir;

use super::*;
use crate::generate::GenerateCommand;
use crate::metadata::config::BrokerConfig;
use crate::net::settings::{self, Variables, client};

/// Runs `ringlog generate` with `--to HOME/out`. In the line, `HOME` stands for the directory.
fn generate(home: &TempDir, line: &str) -> Result<(), String> {
    #[derive(Parser)]
    struct Line {
        #[command(subcommand)]
        command: GenerateCommand,
    }
    let line = format!("generate {line} --to HOME/out");
    let words = line.split(' ');
    let words = words.map(|it| it.replace("HOME", home.path().to_str().unwrap()));
    let done = match Line::try_parse_from(words).unwrap().command {
        GenerateCommand::Cluster(args) => write_cluster(&args),
        GenerateCommand::Certificate(args) => write_certificates(&args),
        other => panic!("{other:?}"),
    };
    done.map_err(|why| why.to_string())
}

/// Parses a node's settings as its start would, with its files where they were written.
fn node(home: &TempDir, name: &str) -> BrokerConfig {
    let directory = home.path().join("out").join(name);
    let file = directory.join("server.properties");
    let text = fs::read_to_string(&file).unwrap();
    let text = text.replace("/etc/ringlog", directory.to_str().unwrap());
    let mut given = settings::written(&file, &text).unwrap();
    let variables = Variables::default();
    assert_eq!(settings::provide(&mut given, &variables), Ok(Vec::new()));
    let parsed = settings::parse(&file, &mut given, &variables).unwrap();
    ringlog_security::tls::in_use::check(&parsed.config).unwrap();
    parsed.config
}

fn read(home: &TempDir, name: &str) -> String {
    fs::read_to_string(home.path().join("out").join(name)).unwrap()
}

#[test]
fn each_size_of_cluster_gets_valid_settings() {
    for (line, controllers, replicas) in [
        ("a", 1, 1),
        ("a,b", 1, 2),
        ("a b c --controllers 1", 1, 3),
        ("a b c d", 3, 3),
        ("a b c d e --controllers 5", 5, 3),
    ] {
        let home = tempfile::tempdir().unwrap();
        generate(&home, &format!("cluster {line}")).unwrap();
        let hosts = line.split(" --").next().unwrap().split([' ', ',']);
        for (index, host) in hosts.enumerate() {
            let config = node(&home, host);
            assert_eq!(config.node_id.get(), index as i32 + 1);
            assert_eq!(config.is_alone(), replicas == 1, "{line}: {host}");
            assert_eq!(config.default_replication_factor, replicas);
            assert_eq!(i32::from(config.offsets_topic_replication_factor), replicas);
            let hashes = if index < controllers { 2 } else { 0 };
            assert_eq!(config.initial_credentials().len(), hashes, "{line}: {host}");
        }
    }
}

#[test]
fn secrets_are_private_and_only_the_client_file_has_the_password() {
    let home = tempfile::tempdir().unwrap();
    generate(&home, "cluster a").unwrap();
    for name in [
        "",
        "a",
        CA_KEY,
        CLIENT_FILE,
        "a/tls.key",
        "a/server.properties",
    ] {
        let metadata = fs::metadata(home.path().join("out").join(name)).unwrap();
        assert_eq!(metadata.permissions().mode() & 0o077, 0, "{name}");
    }
    let file = home.path().join("out").join(CLIENT_FILE);
    let (security, warnings) = client::read(&file, &Variables::default()).unwrap();
    assert_eq!(warnings, [""; 0]);
    ringlog_security::tls::build_client_config(&security.tls.unwrap()).unwrap();
    let client = read(&home, CLIENT_FILE);
    let password = client.split("password=\"").nth(1).unwrap();
    let password = password.split('"').next().unwrap();
    assert_eq!(password.len(), 32);
    let names = fs::read_dir(home.path().join("out/a")).unwrap();
    let texts = Vec::from_iter(names.map(|it| fs::read_to_string(it.unwrap().path()).unwrap()));
    assert_eq!(texts.len(), 4);
    let ca_key = read(&home, CA_KEY);
    assert!(
        !texts
            .iter()
            .any(|it| it.contains(password) || *it == ca_key)
    );
}

#[test]
fn an_existing_cluster_is_never_overwritten() {
    let home = tempfile::tempdir().unwrap();
    generate(&home, "cluster a").unwrap();
    let key = read(&home, CA_KEY);
    let error = generate(&home, "cluster b").unwrap_err();
    assert!(error.contains("is not empty"), "{error}");
    assert_eq!(read(&home, CA_KEY), key);
    assert!(!home.path().join("out/b").exists());
}

#[test]
fn a_loopback_node_has_only_loopback_neighbors() {
    let home = tempfile::tempdir().unwrap();
    let error = generate(&home, "cluster localhost b c").unwrap_err();
    assert!(error.contains("b cannot reach localhost"), "{error}");
    generate(&home, "cluster localhost 127.0.0.2").unwrap();
}

#[test]
fn a_renewed_certificate_has_the_same_ca() {
    let home = tempfile::tempdir().unwrap();
    generate(&home, "cluster a --days 3").unwrap();
    let days_left = || {
        let config = node(&home, "a");
        let tls = config.security("INTERNAL").unwrap().tls.clone().unwrap();
        let times = expiry(&tls.identity, tls.authorities.as_ref()).unwrap();
        let now = clock::now().wall.0.unsigned_abs() / 1000;
        [times.certificate, times.issuer].map(|it| (it.unwrap() - now).div_ceil(86_400))
    };
    assert_eq!(days_left(), [3, CA_DAYS.into()]);
    generate(&home, "certificate a b --days 90").unwrap();
    assert_eq!(days_left(), [90, CA_DAYS.into()]);
    let (out, nodes) = (home.path().join("out"), hosts::parse(&["a,b".into()]));
    supplied::read(&out, &out.join(CA_CERTIFICATE), &nodes.unwrap()).unwrap();

    fs::write(out.join(CA_KEY), read(&home, "a/tls.key")).unwrap();
    let error = generate(&home, "certificate a").unwrap_err();
    assert!(error.contains("is not the key of ca.crt"), "{error}");
}

#[test]
fn a_certificate_does_not_outlast_its_ca() {
    let home = tempfile::tempdir().unwrap();
    generate(&home, "cluster a").unwrap();
    let mut later = clock::now().wall;
    later.0 += i64::from(CA_DAYS - 10) * 86_400_000;
    let open = |days| Authority::open(&home.path().join("out"), days, later).map(drop);
    open(5).unwrap();
    let error = open(30).unwrap_err().to_string();
    assert!(error.contains("lower --days"), "{error}");
}

/// Writes the CA `own/ca.pem`, and a key and a certificate for the host `a`.
fn supply(home: &TempDir, change: impl Fn(&mut CertificateParams)) {
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(ca, KeyPair::generate().unwrap()).unwrap();
    let mut params = CertificateParams::new(["a".to_owned()]).unwrap();
    params.distinguished_name = DistinguishedName::new();
    (params.distinguished_name).push(DnType::CommonName, "M\u{fc}ller, Inc.");
    change(&mut params);
    let key = KeyPair::generate().unwrap();
    let directory = home.path().join("own");
    fs::create_dir(&directory).unwrap();
    let windows = |text: String| format!("\u{feff}{}", text.trim().replace('\n', "\r\n"));
    for (name, text) in [
        ("ca.pem", ca.key().serialize_pem() + &ca.pem()),
        ("a.crt", params.signed_by(&key, &ca).unwrap().pem()),
        ("a.key", key.serialize_pem()),
    ] {
        fs::write(directory.join(name), windows(text)).unwrap();
    }
}

const WITH_OWN: &str = "cluster a --certificates HOME/own --ca HOME/own/ca.pem";

#[test]
fn the_subjects_of_supplied_certificates_are_super_users() {
    let home = tempfile::tempdir().unwrap();
    supply(&home, |_| {});
    generate(&home, WITH_OWN).unwrap();
    let authorizer = node(&home, "a").authorizer.unwrap();
    let subject = "User:CN=M\u{fc}ller\\, Inc.".to_owned();
    assert!(authorizer.super_users.contains(&subject), "{authorizer:?}");
    assert!(!home.path().join("out").join(CA_KEY).exists());
    for name in [CA_CERTIFICATE, CLIENT_FILE, "a/ca.crt"] {
        assert!(!read(&home, name).contains("PRIVATE"), "{name}");
    }
}

#[test]
fn a_certificate_with_which_no_cluster_would_form_is_rejected() {
    type Change = fn(&mut CertificateParams);
    let cases: [(Change, &str); 4] = [
        (|it| it.subject_alt_names.clear(), "a client of a would"),
        (|it| it.not_after = rcgen::date_time_ymd(2001, 1, 1), "2001"),
        (
            |it| it.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth],
            "as a client certificate",
        ),
        (
            |it| it.distinguished_name = DistinguishedName::new(),
            "with a common name",
        ),
    ];
    for (change, cause) in cases {
        let home = tempfile::tempdir().unwrap();
        supply(&home, change);
        let error = generate(&home, WITH_OWN).unwrap_err();
        assert!(error.contains(cause) && error.contains("a.crt"), "{error}");
        assert!(!home.path().join("out").exists());
    }
}

#[test]
fn only_an_encrypted_key_is_called_encrypted() {
    let home = tempfile::tempdir().unwrap();
    supply(&home, |_| {});
    let other = KeyPair::generate().unwrap().serialize_pem();
    let encrypted = other.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
    for (key, is_encrypted) in [(other, false), (encrypted, true)] {
        fs::write(home.path().join("own/a.key"), key).unwrap();
        let error = generate(&home, WITH_OWN).unwrap_err();
        assert_eq!(error.contains("encrypted"), is_encrypted, "{error}");
        assert!(!error.contains("ssl.key.password"), "{error}");
    }
}

#[test]
fn hosts_are_read_as_people_write_them() {
    let addresses = |text: &str| {
        let nodes = hosts::parse(&[text.to_owned()]).map_err(|why| why.to_string())?;
        Ok::<_, String>(Vec::from_iter(nodes.iter().map(Node::client_address)).join(" "))
    };
    for (text, expected) in [
        (
            "a, B.example.org.\r\nc:19092",
            "a:9092 b.example.org:9092 c:19092",
        ),
        (
            "10.0.0.1 ::1 [fd00::1]:1 [fd00::2]",
            "10.0.0.1:9092 [::1]:9092 [fd00::1]:1 [fd00::2]:9092",
        ),
        ("localhost localhost:9095", "localhost:9092 localhost:9095"),
    ] {
        assert_eq!(addresses(text).as_deref(), Ok(expected));
    }
    for (text, cause) in [
        (",", "at least one"),
        ("a A", "would share a port"),
        ("a a:9094", "would share a port"),
        ("SSL://a:9092", "write only HOST"),
        ("..", "neither a DNS name"),
        ("10.0.0.256", "neither a DNS name"),
        ("*.example.org", "neither a DNS name"),
        ("0.0.0.0", "clients can connect to"),
        ("a:65534", "needs a port"),
        ("a:", "needs a port"),
    ] {
        let error = addresses(text).unwrap_err();
        assert!(error.contains(cause), "{text}: {error}");
    }
}

#[test]
fn an_accepted_host_is_a_plain_directory_name_and_parses_back() {
    use crate::base::fuzz::{Parser, texts, try_changed_seeds};
    let entry = |bytes: &[u8]| {
        let Ok(nodes) = hosts::parse(&[String::from_utf8_lossy(bytes).into_owned()]) else {
            return false;
        };
        for node in nodes {
            let directory = node.directory();
            assert_eq!(directory.file_name(), Some(directory.as_os_str()));
            assert_eq!(hosts::parse(&[node.client_address()]), Ok(vec![node]));
        }
        true
    };
    let seeds = || texts(&["kafka1.example.org:9092,kafka2", "[fd00::1]:9092 10.0.0.1"]);
    try_changed_seeds(&[Parser { entry, seeds }], 600);
}
