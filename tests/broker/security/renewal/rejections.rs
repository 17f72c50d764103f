//! A node keeps its working certificate and truststore if the changed ones would lock out nodes or clients.

use std::fs;
use std::io::Write;
use std::net::SocketAddr;
use std::time::{Duration, SystemTime};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, KeyPair, date_time_ymd,
};

use super::page;
use crate::common::alerts::assert_fire;
use crate::common::broker::free_address;
use crate::common::cluster::{CONTROLLER, Cluster};
use crate::common::tls::connect_with;
use crate::common::wait_until;
use crate::common::wire::read_frame;
use crate::security::LIMIT;
use crate::security::generated::Generated;

type Authority = CertifiedIssuer<'static, KeyPair>;

fn named(name: &str, hosts: &[&str]) -> CertificateParams {
    let hosts = Vec::from_iter(hosts.iter().map(|it| (*it).to_owned()));
    let mut params = CertificateParams::new(hosts).expect("valid names");
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.use_authority_key_identifier_extension = true;
    params
}

fn authority(name: &str, parent: Option<&Authority>, last_year: i32) -> Authority {
    let (mut params, key) = (named(name, &[]), KeyPair::generate().expect("a key"));
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.not_after = date_time_ymd(last_year, 1, 1);
    let issuer = match parent {
        Some(parent) => CertifiedIssuer::signed_by(params, key, parent),
        None => CertifiedIssuer::self_signed(params, key),
    };
    issuer.expect("a CA")
}

/// A key and its certificate, in PEM.
fn issue(authority: &Authority, change: impl FnOnce(&mut CertificateParams)) -> String {
    let (mut params, key) = (
        named("node", &["127.0.0.1"]),
        KeyPair::generate().expect("a key"),
    );
    change(&mut params);
    key.serialize_pem()
        + &params
            .signed_by(&key, authority)
            .expect("a certificate")
            .pem()
}

/// The certificate of a port, if a client with these stores gets through the handshake.
fn presented(address: SocketAddr, truststore: &str) -> Option<Vec<u8>> {
    let mut stream = connect_with(address, truststore, None);
    // A listener with mTLS rejects this client, but only after the client has verified it.
    let _ = stream.conn.complete_io(&mut stream.sock);
    let chain = stream
        .conn
        .peer_certificates()
        .filter(|_| !stream.conn.is_handshaking());
    Some(chain?[0].to_vec())
}

/// A single node with a listener without TLS, and one with TLS for each of these names. It has the keystore `NAME.pem`.
struct Node {
    cluster: Cluster,
    addresses: Vec<SocketAddr>,
}

impl Node {
    fn new(names: &[&str]) -> Node {
        let (address, addresses) = (
            free_address(),
            Vec::from_iter(names.iter().map(|_| free_address())),
        );
        let mut listeners = format!("listeners=PLAINTEXT://{address}");
        let mut map = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT".to_owned();
        let mut settings = "node.id=1\nlog.dirs=data\n".to_owned();
        for (name, address) in names.iter().zip(&addresses) {
            listeners += &format!(",{}://{address}", name.to_uppercase());
            map += &format!(",{}:SSL", name.to_uppercase());
            settings += &format!("listener.name.{name}.ssl.keystore.location={name}.pem\n");
        }
        let mut cluster = Cluster::empty();
        cluster.add_as_written(1, address, &format!("{settings}{listeners}\n{map}\n"));
        Node { cluster, addresses }
    }

    /// Replaces a file at once, and returns its path.
    fn write(&self, name: &str, text: &str) -> String {
        let [draft, path] = ["draft", &format!("{name}.pem")].map(|it| self.cluster.path(1, it));
        fs::write(&draft, text).expect("writable");
        fs::rename(draft, &path).expect("writable");
        path.display().to_string()
    }

    fn await_rejection(&self, listener: &str, reason: &str) {
        let listener = format!("on the listener {}, ", listener.to_uppercase());
        wait_until(reason, LIMIT, || {
            let log = self.cluster.log(1);
            log.lines()
                .any(|it| it.contains(&listener) && it.contains(reason))
        });
    }
}

#[test]
fn a_listener_keeps_its_certificate_until_the_renewed_one_works() {
    let root = authority("root", None, 4000);
    let [middle, next] = ["middle", "next"].map(|it| authority(it, Some(&root), 4000));
    let (namesake, lapsed) = (
        authority("root", None, 4000),
        authority("lapsed", Some(&root), 2001),
    );
    let other_middle = authority("middle", Some(&namesake), 4000);
    let chain = |authority: &Authority, change: &dyn Fn(&mut CertificateParams)| {
        issue(authority, change) + &authority.pem()
    };
    let other_host = |it: &mut CertificateParams| *it = named("node", &["127.0.0.2"]);
    let for_clients = |it: &mut CertificateParams| {
        it.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth]
    };
    let useless = [
        (
            "host",
            chain(&middle, &other_host),
            "advertised host 127.0.0.1",
        ),
        ("ca", chain(&other_middle, &|_| {}), "clients may not trust"),
        ("unchained", issue(&middle, |_| {}), "intermediate"),
        (
            "expired",
            chain(&middle, &|it| it.not_after = date_time_ymd(2001, 1, 1)),
            "valid only from",
        ),
        ("lapsed", chain(&lapsed, &|_| {}), "would be expired"),
        ("usage", chain(&middle, &for_clients), "extended key usage"),
    ];
    let mut names = vec!["good", "early"];
    names.extend(useless.iter().map(|it| it.0));
    let mut node = Node::new(&names);
    // The node does not know the root, as with a public CA on a host without CA certificates.
    let truststore = node.write("root", &root.pem());
    for name in &names {
        node.write(name, &chain(&middle, &|_| {}));
    }
    node.cluster.start(&[1]);
    let shown = || {
        let each = names.iter().zip(&node.addresses);
        Vec::from_iter(each.map(|(name, address)| presented(*address, &truststore).expect(name)))
    };
    let old = shown();

    for (name, keystore, _) in &useless {
        node.write(name, keystore);
    }
    let soon = SystemTime::UNIX_EPOCH.elapsed().expect("a later time") + Duration::from_secs(15);
    node.write(
        "early",
        &chain(&middle, &|it| {
            it.not_before = date_time_ymd(1970, 1, 1) + soon
        }),
    );
    node.write(
        "good",
        &chain(&next, &|it| *it = named("renamed", &["127.0.0.1"])),
    );
    // Every handshake in between must succeed.
    wait_until("both usable certificates", LIMIT, || {
        std::thread::sleep(Duration::from_millis(500));
        shown()
            .iter()
            .zip(&old)
            .take(2)
            .all(|(new, old)| new != old)
    });
    assert_eq!(shown()[2..], old[2..]);
    for (name, _, reason) in &useless {
        node.await_rejection(name, reason);
    }
}

#[test]
fn a_rejected_keystore_keeps_no_removed_ca_trusted() {
    let [own, removed] = ["own", "removed"].map(|it| authority(it, None, 4000));
    let mut node = Node::new(&["mismatched", "missing"]);
    let paths = ["mismatched", "missing"].map(|it| node.write(it, &issue(&own, |_| {})));
    let truststore = node.write("trust", &(own.pem() + &removed.pem()));
    node.cluster.configure(
        1,
        "ssl.truststore.location=trust.pem\nssl.client.auth=required",
    );
    node.cluster.start(&[1]);
    let [kept, revoked] = [("kept", &own), ("revoked", &removed)]
        .map(|(name, ca)| node.write(name, &issue(ca, |_| {})));
    let admitted = |keystore: &str| {
        let is_admitted = |address: &&SocketAddr| {
            let mut stream = connect_with(**address, &truststore, Some(keystore));
            // ApiVersions, version 0.
            let request = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 0, 0, 0];
            stream.write_all(&request).is_ok() && read_frame(&mut stream).is_ok()
        };
        node.addresses.iter().filter(is_admitted).count()
    };
    assert_eq!(admitted(&revoked), 2);

    let certificate = issue(&own, |_| {});
    let (_, certificate) = certificate
        .split_once("-----END PRIVATE KEY-----")
        .expect("a key");
    node.write(
        "mismatched",
        &(KeyPair::generate().expect("a key").serialize_pem() + certificate),
    );
    fs::remove_file(&paths[1]).expect("writable");
    node.write("trust", &own.pem());
    wait_until("the new truststore", LIMIT, || {
        std::thread::sleep(Duration::from_millis(500));
        admitted(&revoked) == 0
    });
    assert_eq!(admitted(&kept), 2);
}

#[test]
fn a_setting_passes_the_same_checks_as_a_file() {
    let [old, new] = ["old", "new"].map(|it| authority(it, None, 4000));
    let mut node = Node::new(&["out"]);
    node.write("out", &issue(&old, |_| {}));
    node.write("trust", &old.pem());
    for line in [
        "ssl.truststore.location=trust.pem",
        "ssl.client.auth=requested",
    ] {
        node.cluster.configure(1, line);
    }
    node.cluster.start(&[1]);
    node.write(
        "expired",
        &issue(&old, |it| it.not_after = date_time_ymd(2001, 1, 1)),
    );
    node.write("renewed", &issue(&new, |_| {}));
    node.write("both", &(old.pem() + &new.pem()));
    let only_new = node.write("new", &new.pem());
    for (store, file, rejection) in [
        ("keystore", "expired", Some("valid only from")),
        ("keystore", "renewed", Some("clients may not trust")),
        ("truststore", "new", Some("would reject all clients")),
        ("truststore", "both", None),
        ("keystore", "renewed", None),
        ("truststore", "new", None),
    ] {
        let line = format!("config set --node 1 listener.name.out.ssl.{store}.location={file}.pem");
        let (code, said) = node.cluster.run(1, &line);
        let is_expected = rejection.map_or(code == 0, |it| code != 0 && said.contains(it));
        assert!(is_expected, "{line}: {said}");
    }
    wait_until("the new certificate", LIMIT, || {
        presented(node.addresses[0], &only_new).is_some()
    });
    // The files of the start share no CA with the stored settings any more.
    node.cluster.stop(1);
    node.cluster.start(&[1]);
    assert!(presented(node.addresses[0], &only_new).is_some());
}

#[test]
fn each_step_of_a_ca_rotation_waits_until_it_locks_nobody_out() {
    // The first node is the controller.
    let mut generated = Generated::new(2, "");
    generated.cluster.start(&[1, 2]);
    let (cluster, home) = (&generated.cluster, generated.home.path());
    let hosts = format!("{},{}", cluster.address(1), cluster.address(2));
    generated
        .run(&format!("generate cluster {hosts} --to new"), "")
        .expect("a second CA");
    let [old_ca, new_ca, both] = ["ringlog-secure/ca.crt", "new/ca.crt", "both.crt"]
        .map(|it| home.join(it).display().to_string());
    fs::write(
        &both,
        [&old_ca, &new_ca]
            .map(|it| fs::read(it).expect("written"))
            .concat(),
    )
    .expect("writable");
    let client = fs::read_to_string(generated.path("admin.properties")).expect("written");
    fs::write(
        home.join("client"),
        format!("{client}ssl.truststore.certificates=file:{both}\n"),
    )
    .expect("writable");
    let trust = |id: i32, ca: &str| {
        fs::copy(ca, cluster.path(id, "draft")).expect("writable");
        fs::rename(cluster.path(id, "draft"), cluster.path(id, "ca.crt")).expect("writable");
    };
    let renew = |id: i32| {
        for name in ["tls.key", "tls.crt"] {
            let from = format!("new/127.0.0.1_{}/{name}", cluster.address(id).port());
            fs::copy(home.join(from), cluster.path(id, name)).expect("writable");
        }
    };
    let await_status = |what: &str, is_wanted: &dyn Fn(&str) -> bool| {
        let line = format!(
            "status --server {} --command-config client",
            cluster.address(1)
        );
        wait_until(what, LIMIT, || {
            std::thread::sleep(Duration::from_millis(500));
            generated.run(&line, "").is_ok_and(|it| is_wanted(&it))
        });
    };
    let all_ports_have = |id: i32, ca: &str| {
        let (client, offsets) = (
            cluster.address(id),
            if id == 1 { &[0, 1, 2][..] } else { &[0, 2] },
        );
        let ports = offsets
            .iter()
            .map(|it| SocketAddr::new(client.ip(), client.port() + it));
        ports
            .chain([cluster.admin(id)])
            .all(|it| presented(it, ca).is_some())
    };
    let before = page(&generated, 2);

    // Both changes come too early.
    trust(1, &new_ca);
    renew(2);
    await_status("both rejections", &|it| {
        [
            "broker 1 has rejected",
            "broker 2 has rejected",
            "could not connect to each other",
        ]
        .iter()
        .all(|part| it.contains(part))
    });
    assert!(all_ports_have(1, &old_ca) && all_ports_have(2, &old_ca));
    assert_fire(
        &[before, page(&generated, 2)],
        1,
        &["RinglogCertificateRejected"],
    );

    // The second node's certificate is tried again, although its files do not change.
    trust(1, &both);
    trust(2, &both);
    wait_until("the new certificate", LIMIT, || all_ports_have(2, &new_ca));

    // The second node alone would be content with the new CA, but the first node still has the old certificate.
    trust(2, &new_ca);
    await_status("the rejection", &|it| {
        it.contains("could no longer connect to 127.0.0.1")
    });

    renew(1);
    trust(1, &new_ca);
    wait_until("the new certificate", LIMIT, || all_ports_have(1, &new_ca));
    await_status("the end of the rotation", &|it| {
        !it.contains("has rejected")
    });
}

#[test]
fn status_names_a_controller_that_has_rejected_its_files() {
    let root = authority("root", None, 4000);
    let (mut cluster, [controller, broker]) = (Cluster::empty(), [(); 2].map(|()| free_address()));
    let both = format!(
        "log.dirs=data\ncontroller.quorum.bootstrap.servers={controller}\nssl.keystore.location=node.pem\n\
         ssl.truststore.location=root.pem\nlistener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:PLAINTEXT\n"
    );
    for (id, address, role, listener) in [
        (CONTROLLER, controller, "controller", "CONTROLLER"),
        (1, broker, "broker", "PLAINTEXT"),
    ] {
        cluster.add(
            id,
            address,
            &format!("{both}process.roles={role}\nlisteners={listener}://{address}"),
        );
        fs::write(cluster.path(id, "node.pem"), issue(&root, |_| {})).expect("writable");
        fs::write(cluster.path(id, "root.pem"), root.pem()).expect("writable");
    }
    cluster.start(&[CONTROLLER, 1]);
    fs::write(cluster.path(CONTROLLER, "node.pem"), "damaged").expect("writable");
    let sentence = format!("controller {CONTROLLER} has rejected");
    wait_until("the rejection", LIMIT, || {
        std::thread::sleep(Duration::from_millis(500));
        cluster.run(1, "status").1.contains(&sentence)
    });
}

#[test]
fn a_renewal_does_not_fall_back_on_a_replaced_ca() {
    let generated = Generated::new(1, "");
    let host = generated.cluster.address(1);
    generated
        .run("generate cluster elsewhere --to unrelated", "")
        .expect("another cluster");
    generated
        .run(&format!("generate certificate {host}"), "")
        .expect("the only CA of this host");
    generated
        .run(&format!("generate cluster {host} --to new"), "")
        .expect("a second CA");
    let error = generated.run(&format!("generate certificate {host}"), "");
    assert!(error.expect_err("two CAs").contains("new has a newer CA"));
    for directory in ["new", "ringlog-secure"] {
        generated
            .run(&format!("generate certificate {host} --to {directory}"), "")
            .expect(directory);
    }
}

#[test]
fn no_cluster_is_generated_for_an_expired_root() {
    let generated = Generated::new(1, "");
    let root = authority("root", None, 2001);
    for (name, text) in [
        ("127.0.0.1.crt", issue(&root, |_| {})),
        ("root.crt", root.pem()),
    ] {
        fs::write(generated.home.path().join(name), text).expect("writable");
    }
    let [both, key] = ["127.0.0.1.crt", "127.0.0.1.key"].map(|it| generated.home.path().join(it));
    let text = fs::read_to_string(both).expect("written");
    fs::write(
        key,
        text.split("-----BEGIN CERTIFICATE").next().expect("a key"),
    )
    .expect("writable");
    let error = generated.run(
        "generate cluster 127.0.0.1 --certificates . --ca root.crt --to own",
        "",
    );
    assert!(
        error
            .expect_err("an expired root")
            .contains("root.crt has expired")
    );
}
