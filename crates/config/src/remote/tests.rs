use super::{Container, Location};
use crate::testing::{MEMBER, overrides};
use crate::{BrokerConfig, DynamicConfigs};

const ON: &str = "remote.log.storage.system.enable=true";
const S3: &str = "rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.s3.S3Storage \
                  rsm.config.storage.s3.bucket.name=old";
const GOOGLE: &str = "rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.gcs.GcsStorage \
                      rsm.config.storage.gcs.bucket.name=old";
const AZURE: &str = "rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.azure.AzureBlobStorage \
                     rsm.config.storage.azure.container.name=old";
const JOINED: &str = "rsm.config.storage.azure.connection.string";

/// The store and the lines without effect, or the error.
fn outcome(role: &[(&str, &str)], lines: &str) -> String {
    let own = lines.split(' ').filter_map(|it| it.split_once('='));
    let pairs = Vec::from_iter(role.iter().copied().chain(own));
    match BrokerConfig::parse(&pairs) {
        Ok((config, warnings)) => {
            let idle = warnings.iter().map(|it| format!(" !{}", pairs[it.pair].0));
            let store = config
                .remote()
                .map_or("off".to_owned(), |it| it.to_string());
            store + &idle.collect::<String>()
        }
        Err(mut problems) => problems.remove(0).message,
    }
}

#[test]
fn each_form_names_its_store() {
    for (lines, expected) in [
        ("", "off"),
        ("ringlog.remote.url=s3://b", "s3://b/"),
        ("ringlog.remote.url=s3://b/x/y/", "s3://b/x/y/"),
        ("ringlog.remote.url=gs://b/x", "gs://b/x/"),
        ("ringlog.remote.url=az://b/x", "az://b/x/"),
        (&format!("{ON} {GOOGLE}"), "gs://old/"),
        (&format!("{ON} {AZURE}"), "az://old/"),
        ("ringlog.remote.url=file:///mnt/old", "file:///mnt/old/"),
        (&format!("{ON} log.dirs=/data/"), "file:///data-remote/"),
        (
            &format!("{ON} {S3} rsm.config.key.prefix=a-"),
            "s3://old/a-",
        ),
        (
            "ringlog.remote.url=s3://b rsm.config.storage.s3.region=x rsm.config.key.prefix=y",
            "s3://b/ !rsm.config.key.prefix",
        ),
        (
            "remote.log.storage.manager.class.name=Other rsm.config.chunk.size=0",
            "off !rsm.config.chunk.size",
        ),
    ] {
        assert_eq!(outcome(&[], lines), expected, "{lines}");
    }
}

#[test]
fn a_store_that_ringlog_cannot_serve_stops_the_start() {
    for (lines, expected) in [
        (
            "remote.log.storage.manager.class.name=X",
            "only objects in the format",
        ),
        (
            "remote.log.metadata.manager.class.name=X",
            "only through the topic",
        ),
        (
            "rsm.config.encryption.enabled=TRUE",
            "cannot read encrypted",
        ),
        (
            "rsm.config.segment.format=iceberg",
            "only the kafka segment format",
        ),
        ("rsm.config.storage.backend.class=Gcs", "only S3Storage"),
        ("rsm.config.chunk.size=0", "must be positive"),
        (
            "rsm.config.storage.s3.bucket.name=b",
            "backend.class is missing",
        ),
        ("log.dirs=.", "set ringlog.remote.url"),
        (
            &format!("{S3} rsm.config.storage.s3.endpoint.url=http://id:secret@h"),
            "not contain a user, a password",
        ),
        ("rsm.config.compression.enabled=yes", "true or false"),
        ("ringlog.remote.url=s3://id:secret@b", "must be s3://"),
        ("ringlog.remote.url=s3://b/../c", "must be s3://"),
        (&format!("{AZURE}?sig=hush"), "only letters"),
        ("ringlog.remote.url=az://b/c?sig=hush", "must be s3://"),
        (
            &format!("{AZURE} rsm.config.storage.azure.endpoint.url=https://h/old"),
            "not include the container",
        ),
        ("ringlog.remote.url=file://", "must be s3://"),
        ("ringlog.remote.url=/mnt/old", "must be s3://"),
        (&format!("{S3} ringlog.remote.url=s3://b"), "both specify"),
        (&format!("{S3} rsm.config.key.prefix=/a"), "is empty"),
        (
            &format!("{S3} rsm.config.storage.aws.secret.access.key=hush"),
            "access.key.id is missing",
        ),
        (
            &format!("{S3} rsm.config.storage.s3.endpoint.url=minio:9000"),
            "must begin with http",
        ),
        (
            &format!(
                "{GOOGLE} rsm.config.storage.gcs.credentials.json=hush rsm.config.storage.gcs.credentials.default=true"
            ),
            "are both set",
        ),
        (
            &format!("{AZURE} rsm.config.storage.azure.endpoint.url=https://h/?sig=hush"),
            "or a query string",
        ),
        (
            &format!("{AZURE} {JOINED}=AccountKey=hush rsm.config.storage.azure.account.name=a"),
            "are both set",
        ),
        (
            &format!("{AZURE} {JOINED}=AccountKey=hush"),
            "needs AccountName or",
        ),
        (
            &format!("{AZURE} {JOINED}=AccountName=hush"),
            "and AccountKey",
        ),
    ] {
        let said = outcome(&[], &format!("{ON} {lines}"));
        assert!(said.contains(expected), "{lines}: {said}");
        assert!(!said.contains("id:secret") && !said.contains("hush"));
    }
    assert!(outcome(&MEMBER, ON).contains("that all brokers share"));
}

#[test]
fn a_change_at_run_time_keeps_the_store() {
    let lines = format!("{ON} {S3}");
    let own = lines.split(' ').filter_map(|it| it.split_once('='));
    let pairs = Vec::from_iter(MEMBER.into_iter().chain(own));
    let config = BrokerConfig::parse(&pairs).unwrap().0;
    let changed = config.with_dynamic(DynamicConfigs {
        of_all: overrides(&[("log.local.retention.ms", "5")]),
        ..DynamicConfigs::default()
    });
    assert_eq!(changed.unwrap().remote(), config.remote());
}

#[test]
fn a_connection_string_gives_the_endpoint_and_the_keys() {
    for (joined, endpoint, account, key, token) in [
        (
            "DefaultEndpointsProtocol=https;AccountName=a;AccountKey=aw==;EndpointSuffix=core.chinacloudapi.cn",
            "https://a.blob.core.chinacloudapi.cn",
            Some("a"),
            Some("aw=="),
            None,
        ),
        (
            "BlobEndpoint=https://h/; sharedaccesssignature=sv=1&sig=x%3D;",
            "https://h",
            None,
            None,
            Some("sv=1&sig=x%3D"),
        ),
    ] {
        let pairs = [("ringlog.remote.url", "az://old"), (JOINED, joined)];
        let config = BrokerConfig::parse(&pairs).unwrap().0;
        let expected = Container {
            name: "old".to_owned(),
            account: account.map(str::to_owned),
            endpoint: Some(endpoint.to_owned()),
            key: key.map(str::to_owned),
            sas_token: token.map(str::to_owned),
        };
        assert_eq!(config.remote().unwrap().location, Location::Azure(expected));
    }
}

#[test]
fn a_controller_reads_the_settings_of_the_topic_but_not_of_the_store() {
    let pairs = [
        ("process.roles", "controller"),
        ("node.id", "1"),
        ("controller.quorum.voters", "1@localhost:9093"),
        ("listeners", "CONTROLLER://localhost:9093"),
        ("controller.listener.names", "CONTROLLER"),
        ("remote.log.storage.system.enable", "true"),
        ("rsm.config.encryption.enabled", "true"),
        ("rlmm.config.remote.log.metadata.topic.min.isr", "1"),
    ];
    let config = BrokerConfig::parse(&pairs).unwrap().0;
    assert_eq!(config.remote(), None);
    assert_eq!(config.remote_topic().unwrap().min_insync_replicas, 1);
}
