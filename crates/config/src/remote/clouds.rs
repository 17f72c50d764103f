//! The endpoints and keys of S3, Google Cloud Storage and Azure, with the plugin's names. No message repeats a value.

use std::fmt;

use super::{ConfigProblem, Lines, Location};

/// Parts without a value come from the variables `AWS_*`.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Bucket {
    pub name: String,
    pub region: Option<String>,
    pub endpoint: Option<String>,
    pub is_path_style: Option<bool>,
    pub storage_class: Option<String>,
    pub key_id: Option<String>,
    pub secret: Option<String>,
    pub token: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Default)]
pub struct GoogleBucket {
    pub name: String,
    pub endpoint: Option<String>,
    pub keys: GoogleKeys,
}

#[derive(Clone, PartialEq, Eq, Default)]
pub enum GoogleKeys {
    /// Those of `GOOGLE_APPLICATION_CREDENTIALS`, or of the host.
    #[default]
    Found,
    None,
    Json(String),
    File(String),
}

/// Parts without a value come from the variables `AZURE_*`.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Container {
    pub name: String,
    pub account: Option<String>,
    pub endpoint: Option<String>,
    pub key: Option<String>,
    pub sas_token: Option<String>,
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the bucket {}", self.name)
    }
}

impl fmt::Debug for GoogleBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the bucket {}", self.name)
    }
}

impl fmt::Debug for Container {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the container {}", self.name)
    }
}

impl Location {
    /// The bucket of a URL, without an endpoint and keys.
    pub(super) fn in_cloud(scheme: &str, name: String) -> Option<Location> {
        Some(match scheme {
            "s3" => Location::S3(Bucket {
                name,
                ..Bucket::default()
            }),
            "gs" => Location::Google(GoogleBucket {
                name,
                ..GoogleBucket::default()
            }),
            "az" => Location::Azure(Container {
                name,
                ..Container::default()
            }),
            _ => return None,
        })
    }
}

/// The message follows the name of the setting.
#[derive(Debug, thiserror::Error)]
enum EndpointError {
    #[error("must begin with http:// or https://")]
    NoScheme,
    #[error(
        "must not contain a user, a password or a query string: the credentials have separate settings"
    )]
    MayHaveSecret,
    #[error("must not include the container name")]
    HasPath,
}

/// The message follows the name of the setting.
#[derive(Debug, thiserror::Error)]
enum ConnectionStringError {
    #[error("needs AccountName or BlobEndpoint")]
    NoEndpoint,
    #[error("has an endpoint, which {0}")]
    InvalidEndpoint(EndpointError),
    #[error("needs AccountName and AccountKey, or SharedAccessSignature")]
    NoKey,
}

/// What is wrong with an endpoint. The log shows it, so it must have no secret.
fn fault_of(endpoint: &str) -> Option<EndpointError> {
    if !endpoint.starts_with("http://") && !endpoint.starts_with("https://") {
        return Some(EndpointError::NoScheme);
    }
    endpoint
        .contains(['@', '?'])
        .then_some(EndpointError::MayHaveSecret)
}

/// The same for Azure. Its library for Java drops a path, except the account after an emulator's port. Ours would put objects there.
fn fault_of_azure(endpoint: &str) -> Option<EndpointError> {
    let mut parts = endpoint.trim_end_matches('/').split('/').skip(2);
    let has_port = parts.next().is_some_and(|it| it.contains(':'));
    let why = EndpointError::HasPath;
    fault_of(endpoint).or((parts.count() > usize::from(has_port)).then_some(why))
}

impl Lines<'_> {
    pub(super) fn with_access(&mut self, location: Location) -> Result<Location, ConfigProblem> {
        Ok(match location {
            Location::Directory(_) => location,
            Location::S3(it) => Location::S3(self.bucket(it.name)?),
            Location::Google(it) => Location::Google(self.google_bucket(it.name)?),
            Location::Azure(it) => Location::Azure(self.container(it.name)?),
        })
    }

    fn endpoint(
        &mut self,
        name: &str,
        fault_of: fn(&str) -> Option<EndpointError>,
    ) -> Result<Option<String>, ConfigProblem> {
        let endpoint = self.text(name);
        match endpoint.and_then(fault_of) {
            Some(why) => Err(self.problem(name, &why.to_string())),
            None => Ok(endpoint.map(|it| it.trim_end_matches('/').to_owned())),
        }
    }

    /// Fails if `name` is set together with one of the others.
    fn alone(&mut self, name: &str, others: &[&str]) -> Result<(), ConfigProblem> {
        let other = others.iter().find(|it| self.text(it).is_some());
        match self.text(name).and(other) {
            Some(other) => {
                let why = format!("and {}{other} are both set: remove one", self.prefix);
                Err(self.problem(name, &why))
            }
            None => Ok(()),
        }
    }

    fn bucket(&mut self, name: String) -> Result<Bucket, ConfigProblem> {
        const KEYS: [&str; 2] = ["storage.aws.access.key.id", "storage.aws.secret.access.key"];
        let harm = "it takes credentials from the settings, from the AWS_* environment variables, or from the host's IAM role";
        self.only("storage.aws.credentials.file", "", harm)?;
        let bucket = Bucket {
            name,
            region: self.owned("storage.s3.region"),
            endpoint: self.endpoint("storage.s3.endpoint.url", fault_of)?,
            is_path_style: self.flag("storage.s3.path.style.access.enabled")?,
            storage_class: self.owned("storage.s3.storage.class"),
            key_id: self.owned(KEYS[0]),
            secret: self.owned(KEYS[1]),
            token: self.owned("storage.aws.session.token"),
        };
        match (&bucket.key_id, &bucket.secret) {
            (None, Some(_)) => Err(self.problem(KEYS[0], "is missing")),
            (Some(_), None) => Err(self.problem(KEYS[1], "is missing")),
            _ => Ok(bucket),
        }
    }

    fn google_bucket(&mut self, name: String) -> Result<GoogleBucket, ConfigProblem> {
        const JSON: &str = "storage.gcs.credentials.json";
        const PATH: &str = "storage.gcs.credentials.path";
        const DEFAULT: &str = "storage.gcs.credentials.default";
        self.alone(JSON, &[PATH, DEFAULT])?;
        self.alone(PATH, &[DEFAULT])?;
        let keys = match (self.owned(JSON), self.owned(PATH), self.flag(DEFAULT)?) {
            (Some(json), ..) => GoogleKeys::Json(json),
            (_, Some(path), _) => GoogleKeys::File(path),
            (.., Some(false)) => GoogleKeys::None,
            _ => GoogleKeys::Found,
        };
        Ok(GoogleBucket {
            name,
            endpoint: self.endpoint("storage.gcs.endpoint.url", fault_of)?,
            keys,
        })
    }

    fn container(&mut self, name: String) -> Result<Container, ConfigProblem> {
        const JOINED: &str = "storage.azure.connection.string";
        const ACCOUNT: &str = "storage.azure.account.name";
        const KEY: &str = "storage.azure.account.key";
        const TOKEN: &str = "storage.azure.sas.token";
        const ENDPOINT: &str = "storage.azure.endpoint.url";
        self.alone(JOINED, &[ACCOUNT, KEY, TOKEN, ENDPOINT])?;
        if let Some(joined) = self.text(JOINED) {
            return connected(name, joined).map_err(|why| self.problem(JOINED, &why.to_string()));
        }
        Ok(Container {
            name,
            account: self.owned(ACCOUNT),
            endpoint: self.endpoint(ENDPOINT, fault_of_azure)?,
            key: self.owned(KEY),
            sas_token: self.owned(TOKEN),
        })
    }
}

/// Reads a connection string of Azure, such as `AccountName=NAME;AccountKey=KEY;EndpointSuffix=core.windows.net`.
fn connected(name: String, joined: &str) -> Result<Container, ConnectionStringError> {
    let part = |wanted: &str| {
        let mut parts = joined.split(';').filter_map(|it| it.split_once('='));
        let found = parts.find(|it| it.0.trim().eq_ignore_ascii_case(wanted));
        Some(found?.1.trim().to_owned()).filter(|it| !it.is_empty())
    };
    let account = part("AccountName");
    let of_account = account.as_ref().map(|account| {
        let scheme = part("DefaultEndpointsProtocol").unwrap_or("https".to_owned());
        let suffix = part("EndpointSuffix").unwrap_or("core.windows.net".to_owned());
        format!("{}://{account}.blob.{suffix}", scheme.to_ascii_lowercase())
    });
    let endpoint = part("BlobEndpoint").or(of_account);
    let endpoint = endpoint.ok_or(ConnectionStringError::NoEndpoint)?;
    if let Some(why) = fault_of_azure(&endpoint) {
        return Err(ConnectionStringError::InvalidEndpoint(why));
    }
    let (key, sas_token) = (part("AccountKey"), part("SharedAccessSignature"));
    if sas_token.is_none() && (key.is_none() || account.is_none()) {
        return Err(ConnectionStringError::NoKey);
    }
    Ok(Container {
        name,
        account,
        endpoint: Some(endpoint.trim_end_matches('/').to_owned()),
        key,
        sas_token,
    })
}
