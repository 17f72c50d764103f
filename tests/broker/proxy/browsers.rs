//! Web pages of other origins (CORS).

use std::io::Write;
use std::net::TcpStream;

use super::{NOTHING, options};
use crate::common::Broker;
use crate::common::broker::Kind;
use crate::common::http::Http;
use crate::common::tls::certificate;

const APP: &str = "origin: https://app.example";
const OTHER: &str = "origin: https://other.example";
const ANN: &str = "authorization: Basic YW5uOnNlY3JldA==";
const ASKS: &str = "access-control-request-method: POST\r\naccess-control-request-headers: authorization,content-type";

/// The status and the CORS headers of the response, without their common prefix.
fn ask(port: &Http, line: &str, headers: &[&str]) -> String {
    let mut socket = TcpStream::connect(port.address).unwrap();
    let headers = headers.join("\r\n");
    let request = format!("{line} HTTP/1.0\r\nsec-fetch-site: cross-site\r\n{headers}\r\n\r\n");
    socket.write_all(request.as_bytes()).unwrap();
    let response = std::io::read_to_string(socket).unwrap();
    assert!(response.contains("vary: origin"), "{response}");
    let mut granted = Vec::from_iter(
        response
            .lines()
            .filter_map(|it| it.strip_prefix("access-control-allow-")),
    );
    granted.sort_unstable();
    granted.insert(0, &response[9..12]);
    granted.join("; ")
}

#[test]
fn only_the_configured_origins_get_access() {
    let users = "a.PlainLoginModule required user_ann=\"secret\";";
    let options = options()
        .with_registry()
        .with_protocol("SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("listener.name.plaintext.plain.sasl.jaas.config", users)
        .set("ringlog.proxy.cors.origins", "https://App.example:443/")
        .set("ringlog.registry.cors.origins", "*");
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let (proxy, registry) = (broker.proxy(), broker.registry());
    let approval = "headers: authorization,content-type; methods: GET, POST, PUT, DELETE";
    let listed = |middle: &str| format!("credentials: true; {middle}origin: https://app.example");
    let json = "content-type: application/json";
    let similar = "origin: https://app.example.org";
    for (port, line, headers, expected) in [
        (
            &proxy,
            "OPTIONS /topics/t",
            &[APP, ASKS][..],
            format!("204; {}", listed(&format!("{approval}; "))),
        ),
        (
            &proxy,
            "GET /topics",
            &[APP, ANN],
            format!("200; {}", listed("")),
        ),
        (
            &proxy,
            "GET /topics",
            &[APP],
            format!("401; {}", listed("")),
        ),
        (
            &proxy,
            "OPTIONS /topics/t",
            &[OTHER, ASKS],
            "401".to_owned(),
        ),
        (&proxy, "GET /topics", &[OTHER, ANN], "403".to_owned()),
        (&proxy, "GET /topics", &[similar, ANN], "403".to_owned()),
        (
            &registry,
            "OPTIONS /subjects",
            &[OTHER, ASKS],
            format!("204; {approval}; origin: *"),
        ),
        (
            &registry,
            "GET /subjects",
            &[OTHER, ANN],
            "200; origin: *".to_owned(),
        ),
        (
            &registry,
            "POST /",
            &[OTHER, ANN, json],
            "200; origin: *".to_owned(),
        ),
        // A form of any site could send this with a password that the browser keeps.
        (
            &registry,
            "POST /",
            &[OTHER, ANN],
            "403; origin: *".to_owned(),
        ),
    ] {
        assert_eq!(ask(port, line, headers), expected, "{line} {headers:?}");
    }
}

#[test]
fn only_a_listed_origin_may_use_a_client_certificate() {
    let options = options()
        .with_protocol("SSL")
        .set("ringlog.proxy.listeners", "https://127.0.0.1:0")
        .set("ringlog.proxy.principals", "User:O=Ringlog,CN=broker")
        .set("ringlog.proxy.cors.origins", "*,https://app.example")
        .set("ssl.keystore.location", certificate("broker.pem"))
        .set("ssl.truststore.location", certificate("authority.pem"))
        .set("ssl.client.auth", "requested");
    let broker = Broker::start_kind(Kind::Ringlog, options);
    let page = |origin: &str, keystore: Option<&str>| {
        let proxy = broker.proxy().encrypted(keystore);
        proxy
            .with("sec-fetch-site", "cross-site")
            .with("origin", origin)
    };
    page("https://app.example", Some("client.pem")).get("/topics");
    page("https://other.example", None).get("/topics");
    let said =
        page("https://other.example", Some("client.pem")).refused("GET /topics", NOTHING, 40301);
    assert!(said.contains("lists its origin"), "{said}");
}
