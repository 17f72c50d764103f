//! The way to a registry: its addresses, its login and its TLS, with the names of Confluent's clients.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ringlog_http::client::{Bytes, HttpError, Limits, Request, Response, Uri, header};
use ringlog_http::provider::{self, ProviderError};
use ringlog_security::tls::{TlsConfigError, build_client_config};
use thiserror::Error;

use crate::admin::authorization;
use crate::metadata::config::librdkafka::{self, Named};
use crate::metadata::config::provider::SYSTEM_AUTHORITIES;
use crate::metadata::config::{PeerSecurity, PeerTls, read_client_security};
use crate::net::settings::error::{ClientFileError, ClientSettingsError};
use crate::net::settings::{self, Given, Variables, client};

const DEFAULT_PORT: u16 = 8081;
const PREFIX: &str = "schema.registry.";
const CREDENTIALS: [&str; 2] = ["basic.auth.user.info", "bearer.auth.token"];
/// Providers fill in only the settings of brokers, so credentials take the place of this secret. Its references must have values.
const REQUIRED_STAND_IN: &str = "delegation.token.secret.key";
/// The same for other settings, which a command may not use. A reference without a value stays as it is.
const OPTIONAL_STAND_IN: &str = "ssl.key.password";
const STORES: [&[&str]; 2] = [
    &["ssl.truststore.", "ssl.ca."],
    &["ssl.keystore.", "ssl.certificate.", "ssl.key."],
];

type Sender = dyn Fn(Request<Bytes>, Limits) -> Result<Response<Bytes>, HttpError> + Sync;

/// `USER:PASSWORD`.
type Account = Vec<u8>;

/// One address of a registry.
pub(super) struct Door {
    /// Without the password, and without a slash at its end.
    pub url: String,
    pub has_login: bool,
    pub send: Box<Sender>,
}

#[derive(Clone)]
enum Login {
    Header(String),
    /// That of the brokers, whose token may change.
    Inherited(Box<PeerSecurity>),
}

/// The reasons why the address or the settings of a registry cannot be used.
#[derive(Debug, Error)]
pub(super) enum AccessError {
    #[error("the address of the registry is not a URL: use the form http://HOST:8081")]
    InvalidUrl,
    #[error("--command-config {0}")]
    File(#[from] ClientFileError),
    #[error("--command-config {}", errors.join("; ").replace(REQUIRED_STAND_IN, setting))]
    Provider {
        setting: String,
        errors: Vec<String>,
    },
    #[error(transparent)]
    Token(#[from] ProviderError),
    #[error(
        "{setting} is set to reuse the broker credentials, but {} has no password or token for the brokers: set basic.auth.user.info instead",
        file.display()
    )]
    NothingToInherit {
        setting: &'static str,
        file: PathBuf,
    },
    #[error(
        "the broker credentials would be sent to the registry without TLS: specify its https:// address with --registry URL or schema.registry.url"
    )]
    CredentialsWithoutTls,
    #[error(transparent)]
    TlsSettings(#[from] ClientSettingsError),
    #[error("the settings for TLS are missing")]
    NoTlsSettings,
    #[error(transparent)]
    Tls(#[from] TlsConfigError),
}

/// The addresses in `urls`, or else in the file, or else on the host of the first server.
pub(super) fn doors(
    urls: Option<&str>,
    file: Option<&Path>,
    servers: &str,
) -> Result<Vec<Door>, AccessError> {
    let named = file.map(read).transpose()?.unwrap_or_default();
    let urls = urls.or(named.get("schema.registry.url").map(String::as_str));
    let login = login(&named, file)?;
    if urls.is_none() && matches!(&login, Some(Login::Inherited(it)) if it.tls.is_some()) {
        return Err(AccessError::CredentialsWithoutTls);
    }
    let first = servers.split(',').next().unwrap_or_default().trim();
    let host = first.rsplit_once(':').map_or(first, |it| it.0);
    let mut doors = Vec::new();
    for (url, account) in split(urls.unwrap_or(&format!("{host}:{DEFAULT_PORT}")))? {
        let login = account.map(|it| basic(&it)).or(login.clone());
        let tls = match url.starts_with("https") {
            true => {
                let config = build_client_config(&encryption(&named, file)?)?;
                Some(Arc::new(config))
            }
            false => None,
        };
        let has_login = login.is_some();
        let send = move |mut request: Request<Bytes>, limits| {
            let value = login.as_ref().and_then(|it| match it {
                Login::Header(value) => Some(value.clone()),
                Login::Inherited(security) => authorization(security),
            });
            if let Some(value) = value {
                let headers = request.headers_mut();
                headers.insert(
                    header::AUTHORIZATION,
                    value.parse().map_err(HttpError::invalid)?,
                );
            }
            ringlog_http::client::request(request, tls.clone(), limits)
        };
        doors.push(Door {
            url,
            has_login,
            send: Box::new(send),
        });
    }
    Ok(doors)
}

/// The settings of the file that concern a registry, with the values from `config.providers`.
fn read(file: &Path) -> Result<Named, AccessError> {
    let text = settings::read_text(file).map_err(|why| ClientFileError::Unreadable {
        file: file.to_owned(),
        why,
    })?;
    let mut given = settings::parse_properties(file, &librdkafka::as_properties(&text.text))
        .map_err(ClientFileError::Syntax)?;
    let mut named = Named::new();
    let starts = [PREFIX, "basic.auth.", "bearer.auth.", "ssl."];
    let is_wanted = |it: &mut Given| starts.iter().any(|start| it.name.starts_with(start));
    let wanted = Vec::from_iter(given.extract_if(.., is_wanted));
    given.retain(|it| it.name.starts_with("config.providers"));
    for Given { place, name, value } in wanted {
        let stand_in = match CREDENTIALS.iter().any(|it| name.ends_with(it)) {
            true => REQUIRED_STAND_IN,
            false => OPTIONAL_STAND_IN,
        };
        given.push(Given {
            place,
            name: stand_in.to_owned(),
            value,
        });
        let provided = settings::provide(&mut given, &Variables::of_process());
        provided.map_err(|errors| AccessError::Provider {
            setting: name.clone(),
            errors,
        })?;
        named.extend(given.pop().map(|it| (name, it.value.trim().to_owned())));
    }
    // An empty algorithm turns the check of the host off.
    named.retain(|name, value| !value.is_empty() || name.ends_with(".algorithm"));
    Ok(named)
}

fn login(named: &Named, file: Option<&Path>) -> Result<Option<Login>, AccessError> {
    let get = |name: &str| named.get(&format!("{PREFIX}{name}")).or(named.get(name));
    let inherits = |name| get(name).is_some_and(|it| it.to_uppercase().ends_with("_INHERIT"));
    let sources = [
        "basic.auth.credentials.source",
        "bearer.auth.credentials.source",
    ];
    if let Some((source, file)) = sources.into_iter().find(|it| inherits(it)).zip(file) {
        let security = of_brokers(file)?;
        provider::await_token(&security)?;
        if authorization(&security).is_none() {
            return Err(AccessError::NothingToInherit {
                setting: source,
                file: file.to_owned(),
            });
        }
        return Ok(Some(Login::Inherited(Box::new(security))));
    }
    let token = get("bearer.auth.token").map(|it| Login::Header(format!("Bearer {it}")));
    Ok(get("basic.auth.user.info")
        .map(|it| basic(it.as_bytes()))
        .or(token))
}

/// A command that connects to the brokers prints the warnings itself.
fn of_brokers(file: &Path) -> Result<PeerSecurity, AccessError> {
    let (security, _) = client::load(file, &Variables::of_process())?;
    Ok(security)
}

fn basic(account: &[u8]) -> Login {
    Login::Header(format!("Basic {}", BASE64_STANDARD.encode(account)))
}

/// The settings `schema.registry.ssl.*`, and `ssl.*` for the rest.
fn encryption(all: &Named, file: Option<&Path>) -> Result<PeerTls, AccessError> {
    let own = all
        .iter()
        .filter_map(|(name, value)| Some((name.strip_prefix(PREFIX)?.to_owned(), value.clone())));
    let own: Named = own.filter(|it| it.0.starts_with("ssl.")).collect();
    if let Some(file) = file.filter(|_| own.is_empty())
        && let Some(tls) = of_brokers(file)?.tls
    {
        return Ok(tls);
    }
    let mut named = all.clone();
    // The type or the password of another store would not fit.
    for store in STORES {
        let is_part = |name: &String| store.iter().any(|it| name.starts_with(it));
        if own.keys().any(is_part) {
            named.retain(|name, _| !is_part(name));
        }
    }
    named.extend(own);
    librdkafka::translate(&mut named).map_err(ClientSettingsError::Translation)?;
    for (name, javas) in librdkafka::FILES {
        if let Some(path) = named
            .get(name)
            .filter(|_| !named.contains_key("ssl.keystore.location"))
        {
            let pem =
                settings::read_text(path).map_err(|why| ClientSettingsError::UnreadablePem {
                    setting: name,
                    path: path.clone(),
                    why,
                })?;
            named.entry(javas.to_owned()).or_insert(pem.text);
        }
    }
    if !named.contains_key("ssl.truststore.certificates") {
        let location = named.entry("ssl.truststore.location".into());
        location.or_insert(SYSTEM_AUTHORITIES.into());
    }
    named.insert("security.protocol".into(), "SSL".into());
    let pairs = Vec::from_iter(named.iter().map(|it| (&**it.0, &**it.1)));
    let security = read_client_security(&pairs).map_err(ClientSettingsError::Security)?;
    security.tls.ok_or(AccessError::NoTlsSettings)
}

/// Each URL of a list, and its account. People write any character there, so no error repeats the text.
fn split(list: &str) -> Result<Vec<(String, Option<Account>)>, AccessError> {
    let mut urls: Vec<String> = Vec::new();
    let pieces = Vec::from_iter(list.split(','));
    for (at, piece) in pieces.iter().copied().enumerate() {
        let mut before_next_url = pieces[at..].iter().take_while(|it| !it.contains("://"));
        match urls.last_mut() {
            Some(last) if before_next_url.any(|it| it.contains('@')) => {
                *last += &format!(",{piece}")
            }
            _ if piece.trim().is_empty() => {}
            _ => urls.push(piece.to_owned()),
        }
    }
    let one = |url: &String| {
        let (scheme, rest) = url.trim().split_once("://").unwrap_or(("http", url.trim()));
        let (account, place) = rest
            .rsplit_once('@')
            .map_or((None, rest), |it| (Some(it.0), it.1));
        let url = format!(
            "{}://{}",
            scheme.to_lowercase(),
            place.trim_end_matches('/')
        );
        let uri: Uri = url.parse().ok()?;
        let is_web = matches!(uri.scheme_str()?, "http" | "https") && !url.contains(['?', '#']);
        let is_whole = uri.port().is_some() || uri.authority()?.as_str() == uri.host()?;
        (is_web && is_whole).then(|| (url, account.map(unescaped)))
    };
    let all: Option<Vec<_>> = urls.iter().map(one).collect();
    all.filter(|it| !it.is_empty())
        .ok_or(AccessError::InvalidUrl)
}

fn unescaped(text: &str) -> Vec<u8> {
    let mut parts = text.split('%');
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        let digits = part.get(..2).filter(|it| !it.starts_with('+'));
        match digits.and_then(|it| u8::from_str_radix(it, 16).ok()) {
            Some(byte) => bytes.extend([byte].into_iter().chain(part.bytes().skip(2))),
            None => bytes.extend(format!("%{part}").bytes()),
        }
    }
    bytes
}

/// A URL that is shown has no account, and stays the same.
#[cfg(any(test, fuzzing))]
pub(in crate::commands) fn fuzz_urls([list]: [&str; 1]) -> bool {
    let Ok(urls) = split(list) else { return false };
    for (url, _) in urls.into_iter().filter(|it| !it.0.contains(',')) {
        assert_eq!(split(&url).ok(), Some(vec![(url, None)]));
    }
    true
}

#[test]
fn a_reference_without_a_value_is_never_sent_as_credentials() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let with_reference = |name: &str| {
        std::fs::write(file.path(), format!("{name}=${{env:ACCOUNT}}\n")).unwrap();
        read(file.path())
    };
    for name in ["basic.auth.user.info", "schema.registry.bearer.auth.token"] {
        let error = with_reference(name).unwrap_err().to_string();
        assert!(error.contains(&format!(":1: {name} has ")), "{error}");
    }
    assert!(with_reference("ssl.keystore.password").is_ok());
}

#[test]
fn a_password_never_stays_in_a_url() {
    let url = |url: &str, account: Option<&str>| (url.to_owned(), account.map(Vec::from));
    assert_eq!(
        split("HTTPS://ann:1,/@%40%z@a/sr/, http://[::1]:8081,").unwrap(),
        [
            url("https://a/sr", Some("ann:1,/@@%z")),
            url("http://[::1]:8081", None)
        ]
    );
    assert_eq!(
        split("a:1,b:2").unwrap(),
        [url("http://a:1", None), url("http://b:2", None)]
    );
    for wrong in [
        "",
        "ftp://a",
        "http://ann:secret",
        "http://a b",
        "http://a?b",
    ] {
        assert!(split(wrong).is_err(), "{wrong}");
    }
}
