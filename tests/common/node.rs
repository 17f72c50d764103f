//! Requests to the console's JSON interface, for its answers about the broker's own process.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;

use super::{Broker, tls, wait_for};

const LIMIT: Duration = Duration::from_secs(60);

/// A user of the console. With a login (`user:password`), it also uses TLS.
pub struct Visitor<'a>(pub &'a Broker, pub Option<&'a str>);

impl Visitor<'_> {
    /// The status and the answer. A request with a body is a write.
    pub fn call(&self, path: &str, body: Option<Value>) -> (u16, Value) {
        let admin = self.0.admin();
        let method = if body.is_some() { "POST" } else { "GET" };
        let body = body.map(|it| it.to_string()).unwrap_or_default();
        let login = BASE64_STANDARD.encode(self.1.unwrap_or_default());
        let key = match self.1 {
            Some(_) => "1".to_owned(),
            None => super::metrics::console_key(admin),
        };
        let request = format!(
            "{method} /api/{path} HTTP/1.0\r\nHost: {admin}\r\nAuthorization: Basic {login}\r\n\
             X-Ringlog-Console: {key}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let answer = match self.1 {
            Some(_) => exchange(tls::connect(admin, "authority.pem", None), &request),
            None => {
                let socket = TcpStream::connect(admin).expect("the admin port listens");
                socket.set_read_timeout(Some(LIMIT)).expect("a socket");
                exchange(socket, &request)
            }
        };
        let (head, body) = answer.split_once("\r\n\r\n").expect(&answer);
        let status = head.split(' ').nth(1).and_then(|it| it.parse().ok());
        (status.expect(head), serde_json::from_str(body).expect(body))
    }

    /// Repeats a request until its answer fits, because requests share answers for a while.
    pub fn until(&self, path: &str, fits: impl Fn(&Value) -> bool) -> Value {
        wait_for(path, LIMIT, || {
            let (status, answer) = self.call(path, None);
            assert_eq!(status, 200, "{path}: {answer}");
            Some(answer).filter(&fits)
        })
    }

    /// The newest refusal that a search finds.
    pub fn refusal(&self, search: &str) -> Value {
        let path = format!("clients/refusals?q={search}");
        self.until(&path, |it| it["total"] != 0)["refusals"][0].take()
    }

    /// The newest benchmark, after its end.
    pub fn ended_run(&self) -> Value {
        let is_under_way = |state: &Value| state == "running" || state == "stopping";
        self.until("bench", |it| !is_under_way(&it["runs"][0]["state"]))["runs"][0].take()
    }
}

fn exchange(mut stream: impl Read + Write, request: &str) -> String {
    stream.write_all(request.as_bytes()).expect("a reader");
    std::io::read_to_string(stream).expect("an answer")
}
