//! A client for the registry and the proxy.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ringlog::metadata::config::client_security;
use ringlog_net::http::{self, Limits, Request};
use ringlog_net::tls::client_config;
use rustls::ClientConfig;
use serde_json::{Value, json};

use super::broker::{Broker, Options, field};
use super::tls::certificate;

#[derive(Clone, Debug)]
pub struct Http {
    pub address: SocketAddr,
    headers: Vec<(&'static str, String)>,
    tls: Option<Arc<ClientConfig>>,
}

impl Options {
    pub fn with_registry(self) -> Options {
        self.set("ringlog.registry.listeners", "http://127.0.0.1:0")
    }

    pub fn with_proxy(self) -> Options {
        self.set("ringlog.proxy.listeners", "http://127.0.0.1:0")
    }
}

impl Broker {
    /// Its port changes with each start.
    pub fn registry(&self) -> Http {
        Http::at(field(self.ready_line(), "registry=").expect("the registry is on"))
    }

    pub fn proxy(&self) -> Http {
        Http::at(field(self.ready_line(), "proxy=").expect("the proxy is on"))
    }
}

impl Http {
    pub fn at(address: SocketAddr) -> Http {
        Http {
            address,
            headers: vec![("content-type", "application/json".to_owned())],
            tls: None,
        }
    }

    /// A local user of the console.
    pub fn console(admin: SocketAddr) -> Http {
        Http::at(admin).with("x-ringlog-console", &super::metrics::console_key(admin))
    }

    pub fn url(&self) -> String {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        format!("{scheme}://{}", self.address)
    }

    /// The same client with https, and perhaps with a keystore of the tests' certificates.
    pub fn encrypted(&self, keystore: Option<&str>) -> Http {
        let keystore = keystore.map(certificate);
        self.trusting(&certificate("authority.pem"), keystore.as_deref())
    }

    /// The same with the paths of any stores.
    pub fn trusting(&self, truststore: &str, keystore: Option<&str>) -> Http {
        let mut settings = vec![
            ("security.protocol", "SSL"),
            ("ssl.truststore.location", truststore),
        ];
        settings.extend(keystore.map(|it| ("ssl.keystore.location", it)));
        let tls = client_security(&settings).unwrap().tls.unwrap();
        Http {
            tls: Some(Arc::new(client_config(&tls).unwrap())),
            ..self.clone()
        }
    }

    /// The same client with this header in each request.
    pub fn with(&self, name: &'static str, value: &str) -> Http {
        let others = self.headers.iter().filter(|it| it.0 != name).cloned();
        Http {
            headers: others.chain([(name, value.to_owned())]).collect(),
            ..self.clone()
        }
    }

    pub fn logged_in(&self, user: &str, password: &str) -> Http {
        self.with(
            "authorization",
            &format!(
                "Basic {}",
                BASE64_STANDARD.encode(format!("{user}:{password}"))
            ),
        )
    }

    /// The status and the body. `line` is the method and the path, as in `GET /subjects`.
    pub fn try_text(&self, line: &str, body: &str) -> Result<(u16, String), String> {
        let (method, path) = line.split_once(' ').unwrap();
        let request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.url()));
        let request = self.headers.iter().fold(request, |request, (name, value)| {
            request.header(*name, value)
        });
        let limits = Limits {
            connect: Duration::from_secs(60),
            answer: Duration::from_secs(60),
            answer_bytes: 1 << 30,
        };
        let answer = http::send(
            request.body(body.to_owned().into()).unwrap(),
            self.tls.clone(),
            limits,
        )
        .map_err(|why| format!("{line}: {why}"))?;
        Ok((
            answer.status().as_u16(),
            String::from_utf8_lossy(answer.body()).into_owned(),
        ))
    }

    /// The same in JSON, where null is no body.
    pub fn call(&self, line: &str, body: Value) -> (u16, Value) {
        let (status, text) = self
            .try_text(
                line,
                &if body.is_null() {
                    String::new()
                } else {
                    body.to_string()
                },
            )
            .unwrap();
        (
            status,
            if text.is_empty() {
                Value::Null
            } else {
                serde_json::from_str(&text).expect(&text)
            },
        )
    }

    /// The answer to a request that must succeed.
    #[track_caller]
    pub fn ok(&self, line: &str, body: Value) -> Value {
        let (status, answer) = self.call(line, body);
        assert!((200..300).contains(&status), "{line}: {status} {answer}");
        answer
    }

    #[track_caller]
    pub fn get(&self, path: &str) -> Value {
        self.ok(&format!("GET {path}"), Value::Null)
    }

    /// The message of a request that must fail with this code.
    #[track_caller]
    pub fn refused(&self, line: &str, body: Value, code: u32) -> String {
        let (status, answer) = self.call(line, body);
        assert_eq!(answer["error_code"], code, "{line}: {status} {answer}");
        assert!(
            code.to_string().starts_with(&status.to_string()),
            "{line}: {status} {answer}"
        );
        answer["message"].as_str().unwrap().to_owned()
    }

    /// Registers a schema of Avro, and returns its id.
    #[track_caller]
    pub fn register(&self, subject: &str, schema: &str) -> i64 {
        self.ok(
            &format!("POST /subjects/{subject}/versions"),
            json!({"schema": schema}),
        )["id"]
            .as_i64()
            .unwrap()
    }
}
