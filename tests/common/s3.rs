//! An S3 server on the loopback address, behind a relay that can delay, refuse and cut its answers.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::broker::free_address;
use super::client::Program;
use super::{Options, PATIENCE, announce, deps, wait_until};

const BUCKET: &str = "old";
const KEY_ID: &str = "ringlog-test";
const SECRET: &str = "not-a-secret";

/// What the relay does with one request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    Pass,
    Delay(Duration),
    /// 503 SlowDown.
    Refuse,
    /// 404, as from a proxy that has lost its route.
    NotFound,
    /// The server carries it out, but only half of its answer arrives.
    Cut,
    /// The server carries it out, and no answer comes until the next rule.
    Hold,
}

/// Gets the first line of each request.
type Rule = Box<dyn FnMut(&str) -> Fate + Send>;

#[derive(Default)]
struct Relay {
    rule: Option<Rule>,
    /// Counts the rules. The server may be so slow that a request outlives its own.
    number: usize,
    held: usize,
    token: Option<String>,
}

pub struct S3 {
    pub checks_signatures: bool,
    server: SocketAddr,
    address: SocketAddr,
    relay: Arc<Mutex<Relay>>,
    _process: Program,
    _home: tempfile::TempDir,
}

impl S3 {
    /// Starts a server with an empty bucket. Without one, `test` is reported as skipped.
    pub fn start(test: &str) -> Option<S3> {
        let (home, server) = (tempfile::tempdir().expect("a directory"), free_address());
        let minio = deps::installed("minio/bin/minio");
        let minio = minio.or(deps::on_path("minio").then(|| "minio".into()));
        let Some(program) = minio.clone().or(deps::installed("moto/bin/moto_server")) else {
            deps::skip(test, "MinIO or moto");
            return None;
        };
        let mut command = Command::new(program);
        if minio.is_some() {
            command.args(["server", "--quiet", "--address", &server.to_string()]);
            command
                .arg(home.path().join("data"))
                .env("HOME", home.path());
            command.envs([
                ("MINIO_ROOT_USER", KEY_ID),
                ("MINIO_ROOT_PASSWORD", SECRET),
                ("MINIO_BROWSER", "off"),
                ("MINIO_UPDATE", "off"),
            ]);
        } else {
            announce(&format!("{test} uses moto, because MinIO is not installed"));
            command.args(["-H", "127.0.0.1", "-p", &server.port().to_string()]);
        }
        let process = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let s3 = S3 {
            checks_signatures: minio.is_some(),
            server,
            address: listener.local_addr().expect("a bound socket"),
            relay: Arc::default(),
            _process: Program(process.expect("the server starts")),
            _home: home,
        };
        wait_until("a bucket", PATIENCE, || s3.ask("PUT", "", &[]).is_some());
        let relay = s3.relay.clone();
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let relay = relay.clone();
                std::thread::spawn(move || pass_on(&client, server, &relay));
            }
        });
        Some(s3)
    }

    /// A broker whose store this is. With static keys, it asks nobody else for them.
    pub fn options(&self) -> Options {
        Options::default()
            .with_tier()
            .set("ringlog.remote.url", format!("s3://{BUCKET}/cluster"))
            .set(
                "rsm.config.storage.s3.endpoint.url",
                format!("http://{}", self.address),
            )
            .set("rsm.config.storage.aws.access.key.id", KEY_ID)
            .set("rsm.config.storage.aws.secret.access.key", SECRET)
    }

    pub fn follow(&self, rule: impl FnMut(&str) -> Fate + Send + 'static) {
        let mut relay = self.relay.lock().expect("no panic");
        relay.rule = Some(Box::new(rule));
        relay.number += 1;
        relay.held = 0;
    }

    /// True if a request under the present rule has been carried out, and waits for its answer.
    pub fn holds(&self) -> bool {
        self.relay.lock().expect("no panic").held > 0
    }

    /// Lets the server stand in for Google Cloud Storage, whose XML interface has S3's requests. Returns the endpoint. The relay
    /// accepts only this bearer token.
    pub fn as_google(&self, token: &str) -> String {
        let resources = format!(r#"["arn:aws:s3:::{BUCKET}","arn:aws:s3:::{BUCKET}/*"]"#);
        let rule =
            format!(r#""Effect":"Allow","Principal":"*","Action":"s3:*","Resource":{resources}"#);
        let policy = format!(r#"{{"Version":"2012-10-17","Statement":[{{{rule}}}]}}"#);
        (self.ask(
            "PUT",
            "?policy=",
            &[
                "--data-binary",
                &policy,
                "--header",
                "Content-Type: application/json",
            ],
        ))
        .expect("a policy");
        self.relay.lock().expect("no panic").token = Some(token.to_owned());
        format!("http://{}", self.address)
    }

    pub fn keys(&self) -> Vec<String> {
        listed(
            &self.ask("GET", "?list-type=2", &[]).expect("a list"),
            "<Key>",
        )
    }

    fn ask(&self, method: &str, query: &str, more: &[&str]) -> Option<String> {
        let user = format!("{KEY_ID}:{SECRET}");
        let signed = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", &user];
        let unsigned = ["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"];
        let url = format!("http://{}/{BUCKET}{query}", self.server);
        curl(method, &url, &[&signed[..], &unsigned, more].concat())
    }
}

/// The body of a good answer.
pub(super) fn curl(method: &str, url: &str, more: &[&str]) -> Option<String> {
    let asked = Command::new("curl")
        .args(["--silent", "--fail", "--noproxy", "*", "--request", method])
        .args(more)
        .arg(url)
        .output();
    let asked = Some(asked.expect("curl starts")).filter(|it| it.status.success())?;
    String::from_utf8(asked.stdout).ok()
}

/// The texts after each such tag.
pub(super) fn listed(xml: &str, tag: &str) -> Vec<String> {
    let texts = xml.split(tag).skip(1);
    Vec::from_iter(texts.filter_map(|it| Some(it.split_once('<')?.0.to_owned())))
}

fn refuse(mut client: &TcpStream, status: &str, code: &str) -> io::Result<()> {
    let error = format!("<Error><Code>{code}</Code></Error>");
    let head = format!("Connection: close\r\nContent-Length: {}", error.len());
    write!(client, "HTTP/1.1 {status}\r\n{head}\r\n\r\n{error}")
}

/// Serves one request. The server then closes its connection, which marks the end of the answer.
fn pass_on(mut client: &TcpStream, server: SocketAddr, relay: &Mutex<Relay>) -> io::Result<()> {
    let (mut reader, mut head) = (BufReader::new(client), String::new());
    while !head.ends_with("\r\n\r\n") {
        if reader.read_line(&mut head)? == 0 {
            return Ok(());
        }
    }
    let length = head
        .lines()
        .find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body)?;
    let (first, headers) = head.split_once("\r\n").expect("a line");
    let lock = || relay.lock().expect("no panic");
    let (fate, number) = {
        let mut state = lock();
        let fate = state.rule.as_mut().map_or(Fate::Pass, |rule| rule(first));
        (fate, state.number)
    };
    if fate == Fate::Refuse {
        return refuse(client, "503 Slow Down", "SlowDown");
    }
    if fate == Fate::NotFound {
        return refuse(client, "404 Not Found", "NoRoute");
    }
    let token = lock().token.clone();
    let headers = match token.map(|it| format!("authorization: Bearer {it}\r\n")) {
        Some(line) if headers.contains(&line) => headers.replace(&line, ""),
        Some(_) => return refuse(client, "401 Unauthorized", "AuthenticationRequired"),
        None => headers.to_owned(),
    };
    if let Fate::Delay(delay) = fate {
        std::thread::sleep(delay);
    }
    let (mut server, mut answer) = (TcpStream::connect(server)?, Vec::new());
    let head = format!("{first}\r\nConnection: close\r\n{headers}");
    server.write_all(&[head.as_bytes(), &body].concat())?;
    server.read_to_end(&mut answer)?;
    match fate {
        Fate::Cut => client.write_all(&answer[..answer.len() / 2]),
        Fate::Hold => {
            let mut state = lock();
            if state.number == number {
                state.held += 1;
            }
            drop(state);
            while lock().number == number {
                std::thread::sleep(Duration::from_millis(20));
            }
            client.write_all(&answer)
        }
        _ => client.write_all(&answer),
    }
}
