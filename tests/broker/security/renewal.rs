//! The renewal of separate key and certificate files, and the metric of their expiry.

mod rejections;

use std::fs;
use std::net::SocketAddr;
use std::time::SystemTime;

use super::LIMIT;
use super::generated::Generated;
use crate::common::alerts::assert_firing;
use crate::common::metrics::value;
use crate::common::tls::{certificate, connect_with};
use crate::common::wait_until;

const METRIC: &str = "ringlog_certificate_expiry_timestamp_seconds";
const DAY_SECONDS: f64 = 86_400.0;

fn page(generated: &Generated, id: i32) -> String {
    let client = generated.https(generated.cluster.admin(id));
    let client = client.logged_in("admin", &generated.password());
    client.try_text("GET /metrics", "").expect("it answers").1
}

fn now() -> f64 {
    let since_epoch = SystemTime::UNIX_EPOCH.elapsed();
    since_epoch.expect("a later time").as_secs_f64()
}

/// The days until the certificate of each listener expires.
fn days_left(page: &str, certificate: &str) -> [Option<i64>; 3] {
    ["CLIENT", "CONTROLLER", "INTERNAL"].map(|listener| {
        let series = format!(r#"{METRIC}{{listener="{listener}",certificate="{certificate}"}}"#);
        Some(((value(page, &series)? - now()) / DAY_SECONDS).round() as i64)
    })
}

/// The certificate that a port presents.
fn presented(generated: &Generated, address: SocketAddr) -> Vec<u8> {
    let mut stream = connect_with(address, &generated.path("ca.crt"), None);
    // A listener with mTLS rejects this client, but only after it has shown its certificate.
    let _ = stream.conn.complete_io(&mut stream.sock);
    stream.conn.peer_certificates().expect("a certificate")[0].to_vec()
}

/// Prometheus's test engine starts at the Unix epoch, so the times must be relative to it.
fn as_if_at_epoch(page: &str) -> String {
    let line = |line: &str| match line.rsplit_once(' ').filter(|_| line.starts_with(METRIC)) {
        Some((series, time)) => format!("{series} {}\n", time.parse::<f64>().expect(line) - now()),
        None => format!("{line}\n"),
    };
    page.lines().map(line).collect()
}

#[test]
fn renewed_files_take_effect_without_a_restart() {
    // The second node is only a broker, so it uses its certificate for CONTROLLER only as a client.
    let mut generated = Generated::new(2, "--days 5");
    generated.cluster.start(&[1, 2]);
    let expiring = page(&generated, 1);
    for page in [&expiring, &page(&generated, 2)] {
        assert_eq!(days_left(page, "node"), [Some(5); 3]);
        assert_eq!(days_left(page, "ca"), [Some(3653); 3]);
    }
    let client = generated.cluster.address(1);
    let ports = [0, 1, 2].map(|offset| SocketAddr::new(client.ip(), client.port() + offset));
    let old = presented(&generated, client);

    for id in [1, 2] {
        let address = generated.cluster.address(id);
        let line = format!("generate certificate {address} --days 90");
        generated.run(&line, "").expect("it issues a certificate");
        generated.install(id, "tls.crt");
    }
    generated.install(2, "tls.key");
    // Without its key, the new certificate is not in use, and the metric must not say that it is.
    generated.cluster.await_log(1, "keeps the old ones");
    assert_eq!(presented(&generated, client), old);
    assert_eq!(days_left(&page(&generated, 1), "node"), [Some(5); 3]);

    generated.install(1, "tls.key");
    for id in [1, 2] {
        wait_until("the new expiry", LIMIT, || {
            days_left(&page(&generated, id), "node") == [Some(90); 3]
        });
    }
    for address in ports.into_iter().chain([generated.cluster.admin(1)]) {
        wait_until("the new certificate", LIMIT, || {
            presented(&generated, address) != old
        });
    }
    let [expiring, renewed] = [expiring, page(&generated, 1)].map(|it| as_if_at_epoch(&it));
    assert_firing(&[[&expiring, &expiring]], &["RinglogCertificateExpires"]);
    assert_firing(&[[&renewed, &renewed]], &[]);

    let cluster = &mut generated.cluster;
    cluster.kill(&[2]);
    for name in ["tls.crt", "tls.key"] {
        fs::copy(certificate("trust/expired.pem"), cluster.path(2, name)).expect("writable");
    }
    cluster.launch(2);
    cluster.await_log(2, "the listener's certificate has expired");
}
