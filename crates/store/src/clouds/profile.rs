//! The keys and the region of a profile in AWS's shared files, `~/.aws/credentials` and `~/.aws/config`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use object_store::aws::AwsCredential;
use object_store::{CredentialProvider, Error, Result};
use tokio::task::spawn_blocking;

const KEY_ID: &str = "aws_access_key_id";

/// An empty variable counts as unset.
pub(super) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|it| !it.is_empty())
}

#[derive(Clone, Debug)]
pub(super) struct Profile {
    /// `None` for the default profile.
    name: Option<String>,
    config_file: PathBuf,
    credentials_file: PathBuf,
}

impl Profile {
    pub(super) fn of_environment() -> Profile {
        let home = PathBuf::from(variable("HOME").unwrap_or_else(|| "/".to_owned()));
        let file = |name, usual| variable(name).map_or_else(|| home.join(usual), PathBuf::from);
        Profile {
            name: variable("AWS_PROFILE"),
            config_file: file("AWS_CONFIG_FILE", ".aws/config"),
            credentials_file: file("AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials"),
        }
    }

    pub(super) fn region(&self) -> Option<String> {
        self.settings().remove("region")
    }

    /// False if the role of the host applies. A named profile that is missing, or that gets its keys in a way that Ringlog lacks,
    /// makes requests fail instead: the host's role may be another identity.
    pub(super) fn provides_keys(&self) -> bool {
        let settings = self.settings();
        let is_indirect = |name: &String| {
            matches!(&**name, "role_arn" | "credential_process") || name.starts_with("sso_")
        };
        let is_unusable = settings.is_empty() || settings.keys().any(is_indirect);
        keys_in(&settings).is_some() || self.name.is_some() && is_unusable
    }

    fn settings(&self) -> BTreeMap<String, String> {
        let name = self.name.as_deref().unwrap_or("default");
        let read = |path| std::fs::read_to_string(path).unwrap_or_default();
        let mut settings = section(&read(&self.config_file), name);
        settings.extend(section(&read(&self.credentials_file), name));
        settings
    }
}

/// The files are read for each request, because other programs replace temporary keys in them.
#[async_trait::async_trait]
impl CredentialProvider for Profile {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> Result<Arc<AwsCredential>> {
        let profile = self.clone();
        let keys = spawn_blocking(move || keys_in(&profile.settings())).await?;
        keys.map(Arc::new).ok_or_else(|| Error::Generic {
            store: "S3",
            source: format!(
                "the profile {} in {} or {} needs {KEY_ID} and aws_secret_access_key, and no role_arn: add the keys, or correct or unset \
                 AWS_PROFILE",
                self.name.as_deref().unwrap_or("default"),
                self.credentials_file.display(),
                self.config_file.display()
            )
            .into(),
        })
    }
}

/// The keys beside a `role_arn` are only for assuming that role.
fn keys_in(settings: &BTreeMap<String, String>) -> Option<AwsCredential> {
    let keys = AwsCredential {
        key_id: settings.get(KEY_ID)?.clone(),
        secret_key: settings.get("aws_secret_access_key")?.clone(),
        token: settings.get("aws_session_token").cloned(),
    };
    // The library panics if it cannot put them into a header.
    let mut in_headers = keys
        .key_id
        .bytes()
        .chain(keys.token.iter().flat_map(|it| it.bytes()));
    let is_usable =
        in_headers.all(|it| it.is_ascii_graphic()) && !settings.contains_key("role_arn");
    is_usable.then_some(keys)
}

/// The settings under `[NAME]` or `[profile NAME]`.
fn section(text: &str, name: &str) -> BTreeMap<String, String> {
    let mut settings = BTreeMap::new();
    let mut is_inside = false;
    for line in text.lines().map(str::trim) {
        if let Some((header, _)) = line.strip_prefix('[').and_then(|it| it.split_once(']')) {
            let header = header.trim();
            is_inside = header.strip_prefix("profile ").unwrap_or(header).trim() == name;
        } else if is_inside
            && !line.starts_with(['#', ';'])
            && let Some((key, value)) = line.split_once('=')
            // A comment may follow the value.
            && let Some(value) = value.split_whitespace().next()
        {
            settings.insert(key.trim().to_ascii_lowercase(), value.to_owned());
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_has_only_its_own_settings() {
        let text = "[default]\nregion=a\n[ profile old ] # archive\r\n; region = b\nRegion = c # d\ns3 =\n[older]\nregion=e";
        for (name, expected) in [("default", &["a"][..]), ("old", &["c"]), ("new", &[])] {
            assert_eq!(Vec::from_iter(section(text, name).into_values()), expected);
        }
    }
}
