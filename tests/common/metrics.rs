//! The page at /metrics, read as Prometheus would.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::time::Duration;

use serde_json::Value;

/// One reading of the page.
#[derive(Clone, Debug)]
pub struct Page(Vec<Sample>);

#[derive(Clone, Debug)]
struct Sample {
    name: String,
    shard: Option<usize>,
    value: u64,
}

impl Page {
    /// Reads the page now.
    pub fn read(admin: SocketAddr) -> Page {
        let text = get(admin, "/metrics");
        Page(text.lines().filter_map(sample).collect())
    }

    /// The sum over all shards and other labels. A name that is not on the page fails the test.
    pub fn total(&self, name: &str) -> u64 {
        self.samples(name).map(|sample| sample.value).sum()
    }

    /// The sum over one shard's other labels.
    pub fn of_shard(&self, shard: usize, name: &str) -> u64 {
        let own = self
            .samples(name)
            .filter(|sample| sample.shard == Some(shard));
        own.map(|sample| sample.value).sum()
    }

    fn samples(&self, name: &str) -> impl Iterator<Item = &Sample> {
        let mut found = self.0.iter().filter(move |sample| sample.name == name);
        let first = found.next();
        assert!(first.is_some(), "{name} is not on the page at /metrics");
        first.into_iter().chain(found)
    }
}

/// Parses a line such as `name{shard="0",api="Fetch"} 12`. `None` for comments.
fn sample(line: &str) -> Option<Sample> {
    if line.starts_with('#') {
        return None;
    }
    let (series, value) = line.rsplit_once(' ')?;
    let (name, labels) = series.split_once('{').unwrap_or((series, ""));
    let shard = labels
        .split_once("shard=\"")
        .and_then(|(_, rest)| rest.split('"').next()?.parse().ok());
    Some(Sample {
        name: name.to_owned(),
        shard,
        value: value.parse::<f64>().ok()? as u64,
    })
}

/// The body of a page. Fails if it takes too long.
pub fn get(admin: SocketAddr, path: &str) -> String {
    let (status, body) = answer(admin, path);
    assert_eq!(status, 200, "{path}: {body}");
    body
}

/// The status of a page, and its body. To the console, it is a local user.
pub fn answer(admin: SocketAddr, path: &str) -> (u16, String) {
    match path.starts_with("/api/") {
        true => answer_with(admin, path, &console_key(admin)),
        false => answer_with(admin, path, "1"),
    }
}

/// The value of the header `X-Ringlog-Console` for a local user.
pub fn console_key(admin: SocketAddr) -> String {
    let session = answer_with(admin, "/api/session", "1").1;
    let session: Value = serde_json::from_str(&session).unwrap_or_default();
    let Some(url) = session["key_url"].as_str() else {
        return "1".to_owned();
    };
    let address = url.trim_start_matches("http://").trim_end_matches('/');
    get(address.parse().expect(url), "/")
}

/// Opens the metrics of a secured node, so that its test needs no credentials to read them. A test of the admin port itself
/// has a setting for that port.
pub fn open_metrics(node: &mut Command, settings: &str) {
    let has = |part: &str| settings.contains(part);
    if (has("SASL_") || has("ssl.client.auth") || has("authorizer")) && !has("ringlog.admin.") {
        node.env("RINGLOG_ADMIN_METRICS_PUBLIC", "true");
    }
}

fn answer_with(admin: SocketAddr, path: &str, key: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(admin).expect("the admin port listens");
    let limit = Some(Duration::from_secs(30));
    stream.set_read_timeout(limit).expect("a TCP socket");
    let head = format!("Host: {admin}\r\nX-Ringlog-Console: {key}");
    write!(stream, "GET {path} HTTP/1.0\r\n{head}\r\n\r\n").expect("the admin port reads");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("an answer");
    let (head, body) = answer.split_once("\r\n\r\n").expect("a whole answer");
    let status = head
        .split_whitespace()
        .nth(1)
        .and_then(|it| it.parse().ok());
    (status.expect("a status"), body.to_owned())
}

/// The value of a series, such as `name{topic="t"}`.
pub fn value(page: &str, series: &str) -> Option<f64> {
    let mut lines = page.lines();
    lines.find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok())
}
