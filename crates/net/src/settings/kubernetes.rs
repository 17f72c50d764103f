//! Strimzi's config providers for Secrets and ConfigMaps: `${PROVIDER:NAMESPACE/NAME:KEY}`, where the namespace is optional and
//! the key is a glob.

use std::collections::BTreeMap;
use std::sync::Arc;

use ringlog_http::kubernetes::{ApiServer, KubernetesError, ObjectData, ObjectKind, ObjectName};

use super::Variables;
use super::error::ConfigProviderError;
use crate::limits::PROVIDED_OBJECTS_MAX;
use crate::metadata::config::references::Reference;
use crate::pattern::Pattern;

/// The objects that one load of the settings has read. Each is requested once, so a key and its certificate come from the same
/// version of their Secret. It has no `Debug`, because it contains secrets.
#[derive(Default)]
pub(super) struct ObjectCache {
    objects: BTreeMap<ObjectName, Result<ObjectData, Arc<KubernetesError>>>,
    /// Set once the server has been unavailable, so that the other objects do not wait for it again.
    outage: Option<Arc<KubernetesError>>,
}

impl ObjectCache {
    /// The values of all keys that match the reference, in the order of the keys.
    pub(super) fn values(
        &mut self,
        kind: ObjectKind,
        Reference { path, key, .. }: Reference<'_>,
        variables: &Variables,
    ) -> Result<Vec<String>, ConfigProviderError> {
        let keys = glob(key).ok_or_else(|| ConfigProviderError::InvalidGlob {
            key: key.to_owned(),
        })?;
        let server = ApiServer::of_pod(&|name| variables.get(name).map(str::to_owned));
        let server = server.map_err(Arc::new)?;
        let object = match path.split_once('/') {
            Some((namespace, name)) => ObjectName::new(kind, namespace, name),
            None => ObjectName::new(kind, &server.default_namespace().map_err(Arc::new)?, path),
        };
        let object = object.ok_or_else(|| ConfigProviderError::InvalidObjectPath {
            path: path.to_owned(),
        })?;
        let entries = self.data(&server, &object)?.iter();
        let matching = entries.filter(|(name, _)| keys.matches(name));
        let values = matching.map(|(_, value)| String::from_utf8_lossy(value).into_owned());
        let values = Vec::from_iter(values);
        if values.is_empty() {
            let key = key.to_owned();
            return Err(ConfigProviderError::NoMatchingKey { object, key });
        }
        Ok(values)
    }

    fn data(
        &mut self,
        server: &ApiServer,
        object: &ObjectName,
    ) -> Result<&ObjectData, ConfigProviderError> {
        if !self.objects.contains_key(object) {
            if let Some(outage) = &self.outage {
                return Err(outage.clone().into());
            }
            if self.objects.len() >= PROVIDED_OBJECTS_MAX {
                return Err(ConfigProviderError::TooManyObjects);
            }
            let read = server.get(object).map_err(Arc::new);
            if let Err(why) = &read
                && matches!(**why, KubernetesError::Unavailable { .. })
            {
                self.outage = Some(why.clone());
            }
            self.objects.insert(object.clone(), read);
        }
        let read = self.objects[object].as_ref();
        read.map_err(|why| ConfigProviderError::Kubernetes(why.clone()))
    }
}

/// Translates a glob of Java's `FileSystem.getPathMatcher`. A group in braces is always incomplete, because its closing brace
/// ends the reference.
fn glob(text: &str) -> Option<Pattern> {
    let literal = |it: char| format!(r"\x{{{:x}}}", u32::from(it));
    let (mut pattern, mut is_in_class) = (String::new(), false);
    let mut rest = text.chars().peekable();
    while let Some(next) = rest.next() {
        match (next, is_in_class) {
            ('*', false) => pattern.push_str(".*"),
            ('?', false) => pattern.push('.'),
            ('{', false) => return None,
            ('\\', false) => pattern.push_str(&literal(rest.next()?)),
            ('[', false) => {
                is_in_class = true;
                pattern.push('[');
                pattern.extend(rest.next_if_eq(&'!').map(|_| '^'));
            }
            (']', true) => {
                is_in_class = false;
                pattern.push(']');
            }
            ('-' | '0'..='9' | 'a'..='z' | 'A'..='Z', _) => pattern.push(next),
            _ => pattern.push_str(&literal(next)),
        }
    }
    Pattern::parse(&pattern).ok()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::base::testing::Random;

    fn matches(text: &str, key: &str) -> Option<bool> {
        Some(glob(text)?.matches(key))
    }

    #[test]
    fn keys_are_globs_as_in_java() {
        for (text, key, expected) in [
            ("ca.crt", "ca.crt", Some(true)),
            ("ca.crt", "ca-crt", Some(false)),
            ("ca.crt", "old-ca.crt", Some(false)),
            ("*.crt", "ca-2026.crt", Some(true)),
            ("*.crt", ".crt", Some(true)),
            ("*.crt", "ca.crt.old", Some(false)),
            ("**?", "a", Some(true)),
            ("a?", "a", Some(false)),
            ("ca-[0-2].crt", "ca-1.crt", Some(true)),
            ("ca-[!0-2].crt", "ca-1.crt", Some(false)),
            ("[^a]", "b", Some(false)),
            ("[_.-]", "-", Some(true)),
            (r"a\*", "ab", Some(false)),
            ("a|b", "a", Some(false)),
            ("", "a", Some(false)),
            ("[a", "a", None),
            ("{a,b", "a", None),
            ("a\\", "a", None),
        ] {
            assert_eq!(matches(text, key), expected, "{text} {key}");
        }
    }

    #[test]
    fn a_key_matches_the_globs_that_are_derived_from_it() {
        let mut random = Random(0x9e37_79b9_7f4a_7c15);
        for _ in 0..200 {
            let (mut key, mut text) = (String::new(), String::new());
            for _ in 0..=random.below(6) {
                let letter = char::from(b"aZ7._-"[random.below(6)]);
                key.push(letter);
                text += &match random.below(6) {
                    0 => "*".to_owned(),
                    1 => "?".to_owned(),
                    2 => format!("[{letter}]"),
                    3 => "[!b-y]".to_owned(),
                    4 => format!("\\{letter}"),
                    _ => letter.to_string(),
                };
            }
            assert_eq!(matches(&text, &key), Some(true), "{text} {key}");
            let longer = matches(&text, &format!("{key}b"));
            assert!(text.contains('*') || longer == Some(false), "{text} {key}");
        }
    }

    #[test]
    fn an_outage_is_awaited_only_once() {
        // This server closes each connection at once.
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port().to_string();
        std::thread::spawn(move || listener.incoming().for_each(drop));
        let account = tempfile::tempdir().unwrap();
        let authority = include_str!("../../../../tests/certificates/authority.pem");
        std::fs::write(account.path().join("ca.crt"), authority).unwrap();
        std::fs::write(account.path().join("token"), "token").unwrap();
        let server = ApiServer::of_pod(&|name| match name {
            "KUBERNETES_SERVICE_HOST" => Some("127.0.0.1".to_owned()),
            "KUBERNETES_SERVICE_PORT" => Some(port.clone()),
            "RINGLOG_SERVICE_ACCOUNT_DIR" => Some(account.path().display().to_string()),
            _ => None,
        });
        let server = server.unwrap().with_retry_time(Duration::ZERO);
        let mut cache = ObjectCache::default();
        for name in ["first", "second"] {
            let object = ObjectName::new(ObjectKind::Secret, "kafka", name).unwrap();
            let error = cache.data(&server, &object).unwrap_err().to_string();
            assert!(error.contains("unavailable"), "{error}");
        }
        assert_eq!(cache.objects.len(), 1);
    }
}
