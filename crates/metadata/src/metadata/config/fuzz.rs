//! The fuzz entry for files of settings.

use super::java::SystemProperties;
use super::{BrokerConfig, client_security, librdkafka, properties, references};

/// No text causes a panic: as the file of a broker or of a client, or as `KAFKA_OPTS`.
pub fn fuzz_settings(bytes: &[u8]) {
    let text = &*String::from_utf8_lossy(bytes);
    assert_eq!(references::replace(text, |_| None), text);
    let expanded = SystemProperties::of(|_| Some(text)).expand(text);
    assert!(text.contains("${") || expanded.as_deref() == Some(text));

    let written = properties::parse(text).unwrap_or_default();
    let pairs = Vec::from_iter(written.iter().map(|it| (&*it.name, &*it.value)));
    match BrokerConfig::parse(&pairs) {
        Ok((_, warnings)) => assert!(warnings.iter().all(|it| it.pair < pairs.len())),
        Err(problems) => assert!(!problems.is_empty()),
    }

    let written = properties::parse(&librdkafka::as_properties(text)).unwrap_or_default();
    let mut named = written.into_iter().map(|it| (it.name, it.value)).collect();
    if librdkafka::translate(&mut named).is_ok() {
        let pairs = Vec::from_iter(named.iter().map(|it| (&**it.0, &**it.1)));
        let _ = client_security(&pairs);
    }
}

#[test]
fn damaged_settings_do_no_harm() {
    const FILE: &str = "listeners=SASL_SSL://[::1]:1,\\\n  A://:2\nlistener.security.protocol.map=SASL_SSL:SASL_SSL,A:SSL\n\
        ssl.keystore.location=${dir:/a:b}\nsasl.enabled.mechanisms=PLAIN\nlog.cleaner.min.cleanable.ratio=0.5d\n\
        listener.name.sasl_ssl.plain.sasl.jaas.config=a.PlainLoginModule required user_a=\"\\u00e9\";\n\
        security.protocol=sasl_plaintext\nsasl.mechanisms=PLAIN\nsasl.username=a\nsasl.password= -Da='b c' ${a}\n";
    const MARKS: &[u8] = b"\"'\\${}:=,.\n u\xc3";
    let mut random = crate::base::testing::Random(1);
    for _ in 0..200 {
        let mut bytes = FILE.as_bytes().to_vec();
        for _ in 0..random.below(5) {
            bytes[random.below(FILE.len())] = MARKS[random.below(MARKS.len())];
        }
        fuzz_settings(&bytes);
    }
}
