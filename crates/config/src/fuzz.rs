//! Fuzz entries of the files of settings, of Java's options, and of the settings of cluster links.

use std::collections::BTreeMap;

use super::java::SystemProperties;
use super::link::{LinkSettings, TopicLink, keys};
use super::table::link::link_def;
use super::{BrokerConfig, librdkafka, properties, read_client_security, references};
use crate::base::fuzz::{Parser, texts};

pub const SETTINGS: &[Parser] = &[
    Parser {
        entry: |bytes| fuzz_broker(&String::from_utf8_lossy(bytes)),
        seeds: || {
            texts(&[
                "listeners=SASL_SSL://[::1]:1,\\\n  A://:2\nlistener.security.protocol.map=SASL_SSL:SASL_SSL,A:SSL\n\
                 ssl.keystore.location=${dir:/a:b}\nsasl.enabled.mechanisms=PLAIN\nlistener.name.a.ssl.client.auth=none\n\
                 listener.name.sasl_ssl.plain.sasl.jaas.config=a.PlainLoginModule required user_a=\"\\u00e9\";\n",
                "# a\nprocess.roles=broker\nnode.id: 1\ncontroller.quorum.voters 2@c:1\ncontroller.listener.names=C\n\
                 log.cleaner.min.cleanable.ratio=0.5d\nmax.connections.per.ip.overrides=::1:5\nexport KAFKA_HEAP=1\n",
            ])
        },
    },
    Parser {
        entry: |bytes| fuzz_client(&String::from_utf8_lossy(bytes)),
        seeds: || {
            texts(&[
                "security.protocol=sasl_ssl\nsasl.mechanisms=PLAIN\nsasl.username=a\nsasl.password=b\\:c\\\n\
                 ssl.ca.location=/a\nssl.cipher.suites=ECDHE-RSA-AES128-GCM-SHA256:!aNULL\n",
                "security.protocol=sasl_plaintext\nsasl.mechanisms=OAUTHBEARER\nsasl.oauthbearer.client.id=a\n\
                 sasl.oauthbearer.client.secret=b\nsasl.oauthbearer.extensions=x=1\nsasl.oauthbearer.token.endpoint.url=http://i/t",
            ])
        },
    },
    Parser {
        entry: |bytes| fuzz_references(&String::from_utf8_lossy(bytes)),
        seeds: || texts(&["-Xmx1g -Da='b c' \"-Dd=e\" ${a}${/}${{f:g:h}}"]),
    },
    Parser {
        entry: |bytes| fuzz_link(&String::from_utf8_lossy(bytes)),
        seeds: || {
            texts(&[
                "east\nsource=SSL://a.example:9092, [::1]:2\ntopics=orders|payments-.*\nclient.config=east.properties",
                "a-1\nsource=a:1\nstate=paused\nacls=TRUE\nconnections=16\nbytes.per.second=1000\ntopic.segment.ms=5",
            ])
        },
    },
    Parser {
        entry: |bytes| str::from_utf8(bytes).is_ok_and(fuzz_cut),
        seeds: || texts(&["12:5000000000:1048576", " 0:0:-1"]),
    },
];

/// A file is accepted, or has an error to show. Each warning belongs to one of its settings.
fn fuzz_broker(text: &str) -> bool {
    let Ok(written) = properties::parse(text) else {
        return false;
    };
    let pairs = Vec::from_iter(written.iter().map(|it| (&*it.name, &*it.value)));
    let parsed = BrokerConfig::parse(&pairs);
    match &parsed {
        Ok((_, warnings)) => assert!(warnings.iter().all(|it| it.pair < pairs.len())),
        Err(problems) => assert!(!problems.is_empty()),
    }
    parsed.is_ok()
}

/// A second translation adds nothing.
fn fuzz_client(text: &str) -> bool {
    let Ok(written) = properties::parse(&librdkafka::as_properties(text)) else {
        return false;
    };
    let mut named: librdkafka::Named = written.into_iter().map(|it| (it.name, it.value)).collect();
    if librdkafka::translate(&mut named).is_err() {
        return false;
    }
    let mut again = named.clone();
    assert!(librdkafka::translate(&mut again).is_ok() && again == named);
    read_client_security(&Vec::from_iter(named.iter().map(|it| (&**it.0, &**it.1)))).is_ok()
}

/// The text is each of Java's variables, and has references. Only those change.
fn fuzz_references(text: &str) -> bool {
    assert_eq!(references::replace(text, |_| None), text);
    let expanded = SystemProperties::of(|_| Some(text)).expand(text);
    assert!(text.contains("${") || expanded.as_deref() == Some(text));
    expanded.is_some()
}

/// The first line is the link's name. Accepted settings name no file outside the directory of links, and have only known keys.
fn fuzz_link(text: &str) -> bool {
    let mut lines = text.lines();
    let name = lines.next().unwrap_or_default();
    let pairs = lines.filter_map(|it| it.split_once('='));
    let settings = BTreeMap::from_iter(pairs.map(|it| (it.0.to_owned(), it.1.to_owned())));
    let Ok(link) = LinkSettings::parse(name, &settings) else {
        return false;
    };
    assert!(!link.source.is_empty() && link.connections > 0);
    let is_file_name = |it: &str| !it.contains('/') && !it.starts_with('.');
    assert!(link.client_config.as_deref().is_none_or(is_file_name));
    for key in settings.keys() {
        assert!(link_def(key).is_some() || key.starts_with(keys::TOPIC_SETTING));
    }
    true
}

/// A cut that is accepted must be written and read again without a change.
fn fuzz_cut(text: &str) -> bool {
    let Some((partition, cut)) = TopicLink::parse_cut(text) else {
        return false;
    };
    let written = TopicLink::format_cut(partition, cut);
    assert_eq!(TopicLink::parse_cut(&written), Some((partition, cut)));
    true
}

#[test]
fn changed_settings_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(SETTINGS, 400);
}
