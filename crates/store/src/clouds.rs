//! The clients for S3, Google Cloud Storage and Azure. A setting counts before a variable. Building one asks no server.

mod profile;
mod region;

use std::fs::File;
use std::sync::Arc;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredential, Checksum};
use object_store::azure::{
    AzureAccessKey, AzureConfigKey, AzureCredential, MicrosoftAzure, MicrosoftAzureBuilder,
    split_sas,
};
use object_store::gcp::{GcpCredential, GoogleCloudStorage, GoogleCloudStorageBuilder};
use object_store::{
    CredentialProvider, Error, ObjectStore, Result, RetryConfig, StaticCredentialProvider,
};
use serde_json::Value;
use tokio::task::spawn_blocking;

use crate::base::text;
use crate::http::Connector;
use crate::limits::RETRY_TIME_MAX;
use crate::settings::{Bucket, Container, GoogleBucket, GoogleKeys};
use profile::{Profile, variable};
use region::{RegionLookup, RegionalStore, in_region};

/// A longer path of credentials is more likely their Base64.
const PATH_BYTES_MAX: usize = 512;

fn retry(retries: usize) -> RetryConfig {
    RetryConfig {
        max_retries: retries,
        retry_timeout: RETRY_TIME_MAX,
        ..RetryConfig::default()
    }
}

fn fixed<T>(credential: T) -> Arc<StaticCredentialProvider<T>> {
    Arc::new(StaticCredentialProvider::new(credential))
}

fn unusable(store: &'static str, why: String) -> Error {
    Error::Generic {
        store,
        source: why.into(),
    }
}

pub(crate) fn s3(bucket: &Bucket, retries: usize) -> Result<Box<dyn ObjectStore>> {
    let mut builder = AmazonS3Builder::from_env()
        .with_bucket_name(&bucket.name)
        .with_http_connector(Connector)
        .with_allow_http(true)
        // Some stores lack it, and others want checksums that differ by their age.
        .with_disable_bulk_delete(true)
        .with_retry(retry(retries));
    let of_environment = builder.clone();
    let given = |key| {
        of_environment
            .get_config_value(&key)
            .filter(|it| !it.is_empty())
    };
    // A bucket with Object Lock rejects an upload without a checksum. The signature needs this digest anyway.
    let is_unwanted = variable("AWS_REQUEST_CHECKSUM_CALCULATION")
        .is_some_and(|it| it.eq_ignore_ascii_case("when_required"));
    if !is_unwanted && given(AmazonS3ConfigKey::Checksum).is_none() {
        builder = builder.with_checksum_algorithm(Checksum::SHA256);
    }
    if let Some(is_path_style) = bucket.is_path_style {
        builder = builder.with_virtual_hosted_style_request(!is_path_style);
    }
    let endpoint = (bucket.endpoint.clone())
        .or_else(|| given(AmazonS3ConfigKey::S3Endpoint))
        .or_else(|| given(AmazonS3ConfigKey::Endpoint));
    if let Some(endpoint) = &endpoint {
        // The plugin puts the bucket before the host. The library expects it there.
        let endpoint = match bucket.is_path_style {
            Some(false) => endpoint.replacen("://", &format!("://{}.", bucket.name), 1),
            _ => endpoint.clone(),
        };
        builder = builder.with_config(
            AmazonS3ConfigKey::S3Endpoint,
            endpoint.trim_end_matches('/'),
        );
    }
    let metadata = given(AmazonS3ConfigKey::MetadataEndpoint)
        .or_else(|| variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"));
    let metadata = metadata.map(|it| it.trim_end_matches('/').to_owned());
    if let Some(metadata) = &metadata {
        builder = builder.with_metadata_endpoint(metadata);
    }
    let profile = Profile::of_environment();
    let has_any = |keys: [AmazonS3ConfigKey; 2]| keys.into_iter().any(|it| given(it).is_some());
    let mut has_host_keys = false;
    if let Some((key_id, secret)) = bucket.key_id.clone().zip(bucket.secret.clone()) {
        // A token in the environment belongs to other keys.
        let credential = AwsCredential {
            key_id,
            secret_key: secret,
            token: bucket.token.clone(),
        };
        builder = builder.with_credentials(fixed(credential));
    } else if !has_any([
        AmazonS3ConfigKey::AccessKeyId,
        AmazonS3ConfigKey::WebIdentityTokenFile,
    ]) {
        if profile.provides_keys() {
            builder = builder.with_credentials(Arc::new(profile.clone()));
        } else {
            has_host_keys = !has_any([
                AmazonS3ConfigKey::ContainerCredentialsRelativeUri,
                AmazonS3ConfigKey::ContainerCredentialsFullUri,
            ]);
        }
    }
    let region = (bucket.region.clone())
        .or_else(|| given(AmazonS3ConfigKey::Region))
        .or_else(|| profile.region());
    if let Some(region) = region {
        return Ok(Box::new(in_region(builder, &region).build()?));
    }
    // This also checks the settings for a client that is built later.
    let with_default_region = builder.clone().build()?;
    // The region of the host means nothing to a compatible store with keys of its own.
    if endpoint.is_some() && !has_host_keys && metadata.is_none() {
        return Ok(Box::new(with_default_region));
    }
    let lookup = RegionLookup {
        metadata,
        has_host_keys,
        bucket_url: endpoint
            .is_none()
            .then(|| RegionLookup::url_at_aws(&bucket.name)),
    };
    Ok(Box::new(RegionalStore::new(builder, lookup)))
}

pub(crate) fn azure(container: &Container, retries: usize) -> Result<MicrosoftAzure> {
    let unusable = |why: &str| unusable("MicrosoftAzure", why.to_owned());
    let mut builder = MicrosoftAzureBuilder::from_env()
        .with_container_name(&container.name)
        .with_http_connector(Connector)
        .with_allow_http(true)
        .with_retry(retry(retries));
    let of_environment = builder.get_config_value(&AzureConfigKey::AccountName);
    // Only a key signs the account's name.
    let needs_account = container.endpoint.is_none() || container.key.is_some();
    let account = container.account.clone().or(of_environment);
    let account = account.or((!needs_account).then(String::new));
    builder = builder.with_account(account.ok_or_else(|| {
        unusable("set rsm.config.storage.azure.account.name or AZURE_STORAGE_ACCOUNT_NAME")
    })?);
    if let Some(endpoint) = &container.endpoint {
        builder = builder.with_endpoint(endpoint.clone());
    }
    // The library's errors would quote a part of the secret.
    let credential = match (&container.key, &container.sas_token) {
        (Some(key), _) => AzureCredential::AccessKey(
            AzureAccessKey::try_new(key)
                .map_err(|_| unusable("the account's key is not Base64"))?,
        ),
        (None, Some(token)) => AzureCredential::SASToken(
            split_sas(token)
                .map_err(|_| unusable("the SAS token is not a valid URL query string"))?,
        ),
        (None, None) => return builder.build(),
    };
    builder.with_credentials(fixed(credential)).build()
}

pub(crate) fn google(bucket: &GoogleBucket, retries: usize) -> Result<GoogleCloudStorage> {
    let plain = GoogleCloudStorageBuilder::new();
    let of_file = |path: &str| match read_keys(path)? {
        Keys::Token(_) => Ok(plain
            .clone()
            .with_credentials(Arc::new(TokenFile(path.to_owned())))),
        Keys::Account(json) => Ok(plain.clone().with_service_account_key(json)),
        Keys::Other => Ok::<_, Error>(plain.clone().with_application_credentials(path)),
    };
    let mut builder = match &bucket.keys {
        // The library's `from_env` would take the unrelated `SERVICE_ACCOUNT` of many pods for a file.
        GoogleKeys::Found => match std::env::var("GOOGLE_APPLICATION_CREDENTIALS") {
            Ok(path) if !path.is_empty() => of_file(&path)?,
            _ => plain,
        },
        GoogleKeys::None => plain.with_bearer_token("").with_skip_signature(true),
        GoogleKeys::Json(json) => match keys_in(json)? {
            Keys::Token(token) => plain.with_bearer_token(token),
            Keys::Account(json) => plain.with_service_account_key(json),
            Keys::Other => plain.with_service_account_key(json),
        },
        GoogleKeys::File(path) => of_file(path)?,
    };
    if let Some(endpoint) = &bucket.endpoint {
        builder = builder.with_base_url(endpoint);
    }
    builder
        .with_bucket_name(&bucket.name)
        .with_http_connector(Connector)
        // It needs another interface than all other requests, which a private endpoint may lack.
        .with_disable_bulk_delete(true)
        .with_retry(retry(retries))
        .build()
}

/// The forms of Google's credentials.
enum Keys {
    /// The plugin's own, `{"access_token": TOKEN}`.
    Token(String),
    /// The JSON of a service account's key.
    Account(String),
    Other,
}

fn keys_in(json: &str) -> Result<Keys> {
    let unusable = |why: &str| unusable("GCS", why.to_owned());
    // A properties file turns the `\n` in a key into the ends of lines. People who know that double the backslash, needed or not.
    let parsed =
        serde_json::from_str(json).or_else(|_| serde_json::from_str(&json.replace('\n', "\\n")));
    let Ok(Value::Object(mut fields)) = parsed else {
        return Err(unusable("the credentials are not a JSON object"));
    };
    if let Some(Value::String(key)) = fields.get_mut("private_key") {
        *key = key.replace("\\n", "\n");
        // The library's error would quote this line.
        if !key
            .lines()
            .next()
            .is_some_and(|it| it.ends_with("KEY-----") && it.len() < 40)
        {
            return Err(unusable(
                "the private_key in the credentials is not in PEM format",
            ));
        }
    }
    let text = |name| fields.get(name).and_then(Value::as_str).map(str::trim);
    match (text("type"), text("access_token")) {
        (Some("service_account"), _) => Ok(Keys::Account(Value::Object(fields).to_string())),
        (None, Some(token)) if token.bytes().all(|it| it.is_ascii_graphic()) => {
            Ok(Keys::Token(token.to_owned()))
        }
        (None, Some(_)) => Err(unusable("the access_token has an illegal character")),
        _ => Ok(Keys::Other),
    }
}

fn read_keys(path: &str) -> Result<Keys> {
    // An error names the path.
    if path.contains('{') || path.len() > PATH_BYTES_MAX {
        let why = "the credentials path looks like the content of a credentials file: put the JSON into rsm.config.storage.gcs.credentials.json";
        return Err(unusable("GCS", why.to_owned()));
    }
    let json = File::open(path).and_then(text::read);
    let json = json.map_err(|why| unusable("GCS", format!("cannot read {path}: {why}")))?;
    keys_in(&json.text)
}

/// A token lasts an hour, so another program keeps replacing its file.
#[derive(Debug)]
struct TokenFile(String);

#[async_trait::async_trait]
impl CredentialProvider for TokenFile {
    type Credential = GcpCredential;

    async fn get_credential(&self) -> Result<Arc<GcpCredential>> {
        let path = self.0.clone();
        let Keys::Token(bearer) = spawn_blocking(move || read_keys(&path)).await?? else {
            let why = format!("{} no longer contains an access_token", self.0);
            return Err(unusable("GCS", why));
        };
        Ok(Arc::new(GcpCredential { bearer }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_its_lines_however_its_backslashes_were_read() {
        let with = |end: &str| {
            let key = format!("-----BEGIN PRIVATE KEY-----{end}hush{end}-----END PRIVATE KEY-----");
            keys_in(&format!(
                r#"{{"private_key":"{key}","type":"service_account"}}"#
            ))
        };
        for end in ["\n", r"\n", r"\\n"] {
            assert!(matches!(with(end), Ok(Keys::Account(json)) if json.contains(r"-\nhush\n-")));
        }
        assert!(with(" ").is_err_and(|why| !why.to_string().contains("hush")));
    }
}
