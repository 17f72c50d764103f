//! Tiered storage on Azure's emulator, and on a stand-in for Google Cloud Storage. With static keys, a broker asks nobody else.

use super::restore::restore;
use super::s3::{LARGE, check};
use crate::common::azure::{ACCOUNT, Azurite, KEY, SAS_TOKEN};
use crate::common::broker::{Kind, free_address};
use crate::common::s3::S3;
use crate::common::tiered::TOPIC;
use crate::common::{Broker, Options, PATIENCE, topics, wait_until};

const URL: &str = "ringlog.remote.url";

/// Copies a segment in two parts, reads it, restores it in another cluster, and deletes it. `between` runs after the copy.
fn use_store(url: &str, options: &Options, keys: impl Fn() -> Vec<String>, between: impl Fn()) {
    let start = || Broker::start_kind(Kind::Ringlog, options.clone().with_tier());
    let broker = start();
    let mut connection = broker.connect();
    connection.create_tiered(&LARGE);
    connection.write_numbers(0..91);
    connection.await_remote(90);
    between();
    assert_eq!(connection.read_numbers(0, false), Vec::from_iter(0..91));
    let stored = keys();
    assert!(
        stored.len() >= 3 && stored.iter().all(|it| it.starts_with("cluster/t-")),
        "{stored:?}"
    );

    let other = start();
    let config = other.data_dir().with_file_name("server.properties");
    let (is_done, said) = restore(
        &other,
        &format!("{url} --config {} --yes", config.display()),
    );
    assert!(is_done, "{said}");
    assert_eq!(
        other.connect().read_numbers(0, false),
        Vec::from_iter(0..90)
    );

    assert_eq!(topics::delete(&mut connection, TOPIC), 0);
    wait_until("the objects to go", PATIENCE, || {
        !keys().iter().any(|it| stored.contains(it))
    });
}

fn assert_advice(options: Options, advice: &str) {
    let (has_passed, said) = check(options);
    assert!(
        !has_passed && said.contains(advice) && !said.contains("hush"),
        "{said}"
    );
}

#[test]
fn azure_keeps_segments_with_a_key_or_a_token() {
    let Some(azurite) = Azurite::start("azure_keeps_segments_with_a_key_or_a_token") else {
        return;
    };
    let name = |end| format!("rsm.config.storage.azure.{end}");
    let (url, endpoint) = ("az://old/cluster", azurite.endpoint());
    let named = Options::default().set(URL, url);
    let joined = format!("AccountName={ACCOUNT};AccountKey={KEY};BlobEndpoint={endpoint}/");
    let with_key = named.clone().set(&name("connection.string"), joined);
    use_store(url, &with_key, || azurite.keys(), || ());

    let with_token = |token: &str| {
        let options = named.clone().set(&name("endpoint.url"), &endpoint);
        options.set(&name("sas.token"), token)
    };
    let (has_passed, said) = check(with_token(&format!("?{SAS_TOKEN}")));
    // The probe is written and read before that. Azurite has no rule for tokens in a batch, which is how the library deletes.
    assert!(has_passed || said.contains("cannot delete from"), "{said}");
    let wrong = || with_token(&format!("{SAS_TOKEN}hush"));
    assert_advice(wrong(), "or the SAS token");
    let closed = format!("http://{}", free_address());
    assert_advice(
        wrong().set(&name("endpoint.url"), closed),
        "azure.endpoint.url",
    );
    assert_advice(with_key.set(URL, "az://other"), "create the container");
}

#[test]
fn google_keeps_segments_while_its_token_changes() {
    let Some(server) = S3::start("google_keeps_segments_while_its_token_changes") else {
        return;
    };
    let name = |end| format!("rsm.config.storage.gcs.{end}");
    let (url, file) = (
        "gs://old/cluster",
        tempfile::NamedTempFile::new().expect("a file"),
    );
    let issue = |token: &str| {
        std::fs::write(&file, format!(r#"{{"access_token": "{token}"}}"#)).expect("writable");
        server.as_google(token)
    };
    let named = Options::default()
        .set(URL, url)
        .set(&name("endpoint.url"), issue("first"));
    let with_file = named
        .clone()
        .set(&name("credentials.path"), file.path().display().to_string());
    use_store(url, &with_file, || server.keys(), || drop(issue("second")));

    let with_json = |json: &str| named.clone().set(&name("credentials.json"), json);
    assert_advice(
        with_json(r#"{"access_token": "hush"}"#),
        "gcs.credentials.path",
    );
    assert_advice(with_json(r#""hush""#), "not a JSON object");
    let misplaced = named.set(&name("credentials.path"), r#"{"private_key": "hush"}"#);
    assert_advice(misplaced, "gcs.credentials.json");
}
