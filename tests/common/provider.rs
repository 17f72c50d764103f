//! An identity provider for tests. It has the pages `/keys` and `/token`, with and without TLS on the same port.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair};
use ringlog::metadata::config::{ClientCertificates, Keystore, Place, Tls};
use serde_json::{Value, json};

use crate::common::deps;
use crate::common::history::now_ms;

#[derive(Clone)]
pub struct Provider {
    port: u16,
    state: Arc<Mutex<State>>,
}

pub struct State {
    /// The only key, and its number.
    key: (EcdsaKeyPair, usize),
    pub is_down: bool,
    /// The number of requests for the keys.
    pub fetches: usize,
    /// The clients that have got a token, once for each.
    pub granted: Vec<String>,
    pub lifetime_seconds: u64,
}

impl Provider {
    pub fn start() -> Provider {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let provider = Provider {
            port: listener.local_addr().expect("an address").port(),
            state: Arc::new(Mutex::new(State {
                key: (new_key(), 0),
                is_down: false,
                fetches: 0,
                granted: Vec::new(),
                lifetime_seconds: 3600,
            })),
        };
        let shared = provider.clone();
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let provider = shared.clone();
                std::thread::spawn(move || provider.serve(socket));
            }
        });
        provider
    }

    pub fn url(&self, scheme: &str, page: &str) -> String {
        format!("{scheme}://127.0.0.1:{}/{page}", self.port)
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic")
    }

    /// Replaces the key.
    pub fn rotate(&self) {
        let mut state = self.state();
        state.key = (new_key(), state.key.1 + 1);
    }

    /// A token that is valid, except for these claims.
    pub fn token(&self, user: &str, changes: Value) -> String {
        let state = self.state();
        let now = now_ms() as u64 / 1000;
        let end = now + state.lifetime_seconds;
        let mut claims = json!({"iss": "id", "aud": "kafka", "sub": user, "iat": now, "exp": end});
        for (name, value) in changes.as_object().expect("claims") {
            claims[name] = value.clone();
        }
        let header = json!({"alg": "ES256", "kid": state.key.1.to_string()});
        let signed = [header, claims].map(|it| encoded(it.to_string())).join(".");
        let signature = state.key.0.sign(&SystemRandom::new(), signed.as_bytes());
        format!("{signed}.{}", encoded(signature.expect("a signature")))
    }

    fn serve(&self, socket: TcpStream) -> io::Result<()> {
        let mut first = [0];
        socket.peek(&mut first)?;
        if first[0].is_ascii_uppercase() {
            return self.answer(socket);
        }
        let file = deps::root().join("tests/certificates/broker.pem");
        let config = ringlog::control::tls::server_config(&Tls {
            identity: Keystore {
                place: Place::File(file.display().to_string()),
                password: Default::default(),
                key_password: None,
            },
            authorities: None,
            client_certificates: ClientCertificates::Ignored,
            rules: String::new(),
            versions: vec!["TLSv1.3".to_owned()],
            allows_kernel: false,
            suites: Vec::new(),
        });
        let session = rustls::ServerConnection::new(Arc::new(config.expect("a certificate")));
        self.answer(rustls::StreamOwned::new(session.expect("TLS"), socket))
    }

    fn answer(&self, mut stream: impl Read + Write) -> io::Result<()> {
        let mut reader = BufReader::new(&mut stream);
        let lines = (&mut reader).lines().map_while(Result::ok);
        let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        let header = |name: &str| {
            let mut all = head.iter().filter_map(|line| line.split_once(": "));
            all.find(|it| it.0.eq_ignore_ascii_case(name))
                .map(|it| it.1)
        };
        let mut form = String::new();
        let len = header("content-length").and_then(|len| len.parse().ok());
        reader.take(len.unwrap_or(0)).read_to_string(&mut form)?;
        // `/moved/TARGET` redirects there, and `/moved/` to itself.
        let path = head.first().and_then(|line| line.split(' ').nth(1));
        if let Some(target) = path.and_then(|path| path.strip_prefix("/moved/")) {
            let head = format!("HTTP/1.1 307 -\r\nLocation: {target}\r\nContent-Length: 0\r\n\r\n");
            return stream
                .write_all(head.as_bytes())
                .and_then(|()| stream.flush());
        }
        let (status, body) = match head.first().map(String::as_str) {
            Some("GET /keys HTTP/1.1") => self.keys(),
            Some("POST /token HTTP/1.1") if form.contains("grant_type=client_credentials") => {
                self.grant(header("authorization").unwrap_or_default())
            }
            _ => (404, json!({})),
        };
        let body = body.to_string();
        let head =
            format!("HTTP/1.1 {status} -\r\nConnection: close\r\nContent-Type: application/json");
        let answer = format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        stream.write_all(answer.as_bytes())?;
        stream.flush()
    }

    fn keys(&self) -> (u16, Value) {
        let mut state = self.state();
        state.fetches += 1;
        let (x, y) = state.key.0.public_key().as_ref()[1..].split_at(32);
        let id = state.key.1.to_string();
        let key = json!({"kty": "EC", "crv": "P-256", "kid": id, "x": encoded(x), "y": encoded(y)});
        match state.is_down {
            true => (503, json!({})),
            false => (200, json!({"keys": [key]})),
        }
    }

    /// Each client has the secret `hush`. The client `stranger` gets tokens for another service.
    fn grant(&self, authorization: &str) -> (u16, Value) {
        let both = BASE64_STANDARD.decode(authorization.trim_start_matches("Basic "));
        let both = String::from_utf8(both.unwrap_or_default()).unwrap_or_default();
        let Some(client) = both.strip_suffix(":hush") else {
            return (401, json!({"error": "invalid_client"}));
        };
        self.state().granted.push(client.to_owned());
        let audience = if client == "stranger" {
            "mail"
        } else {
            "kafka"
        };
        let token = self.token(client, json!({"aud": audience}));
        (200, json!({"access_token": token, "token_type": "Bearer"}))
    }
}

fn new_key() -> EcdsaKeyPair {
    let random = SystemRandom::new();
    let document = EcdsaKeyPair::generate_pkcs8(&ES256, &random).expect("a key");
    EcdsaKeyPair::from_pkcs8(&ES256, document.as_ref(), &random).expect("the same key")
}

fn encoded(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}
