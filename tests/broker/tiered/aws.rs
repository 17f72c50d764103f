//! The keys, the region and the checksums of requests to S3. One mock is both the store and the instance metadata service.

use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Mutex};

use crate::common::broker::ringlog_binary;

const HOST_KEYS: &str = r#"{"AccessKeyId":"of-host","SecretAccessKey":"s","Token":"t","Expiration":"2100-01-01T00:00:00Z"}"#;

/// Answers as the metadata service of a host in eu-north-1. Records and rejects all other requests.
fn answer(mut client: &TcpStream, requests: &Mutex<String>) -> io::Result<()> {
    let mut reader = BufReader::new(client);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && reader.read_line(&mut head)? > 0 {}
    let length = head
        .lines()
        .find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
    reader.read_exact(&mut vec![0; length.unwrap_or(0)])?;
    let (status, body) = match head.split(' ').nth(1).unwrap_or_default() {
        "/latest/api/token" => ("200 OK", "token"),
        "/latest/meta-data/placement/region" => ("200 OK", "eu-north-1"),
        "/latest/meta-data/iam/security-credentials/" => ("200 OK", "role"),
        "/latest/meta-data/iam/security-credentials/role" => ("200 OK", HOST_KEYS),
        _ => {
            requests.lock().expect("no panic").push_str(&head);
            ("403 Forbidden", "")
        }
    };
    let length = body.len();
    write!(
        client,
        "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
    )
}

/// The heads of the requests that `ringlog check` sends to the store with only these variables, and its output.
fn check_with(variables: &[(&str, &str)]) -> (String, String) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("a bound socket"));
    let requests = Arc::new(Mutex::new(String::new()));
    let recorded = requests.clone();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let _ = answer(&client, &recorded);
        }
    });
    let home = tempfile::tempdir().expect("a directory");
    fs::create_dir(home.path().join(".aws")).expect("writable");
    for (name, text) in [
        ("settings", "ringlog.remote.url=s3://b"),
        (
            ".aws/config",
            "[profile old]\nregion = sa-east-1\n[profile sso]\nsso_session = s",
        ),
        (
            ".aws/credentials",
            "[old]\naws_access_key_id = of-profile\naws_secret_access_key = s",
        ),
    ] {
        fs::write(home.path().join(name), text).expect("writable");
    }
    let done = Command::new(ringlog_binary())
        .args([
            "check",
            "--config",
            "settings",
            "--listen",
            "127.0.0.1:0",
            "--admin",
            "127.0.0.1:0",
        ])
        .current_dir(&home)
        .env_clear()
        .env("HOME", home.path())
        .envs([("AWS_ENDPOINT_URL", &url), ("AWS_METADATA_ENDPOINT", &url)])
        .envs(variables.iter().copied())
        .output()
        .expect("the binary runs");
    let requests = requests.lock().expect("no panic").clone();
    (
        requests,
        String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned(),
    )
}

#[test]
fn keys_and_region_come_from_variables_then_the_profile_then_the_host() {
    let profile = ("AWS_PROFILE", "old");
    let own = [
        profile,
        ("AWS_ACCESS_KEY_ID", "of-variable"),
        ("AWS_SECRET_ACCESS_KEY", "s"),
        ("AWS_REGION", "ap-south-1"),
    ];
    for (variables, key, region) in [
        (&own[..], "of-variable", "ap-south-1"),
        (&[profile], "of-profile", "sa-east-1"),
        (&[], "of-host", "eu-north-1"),
    ] {
        let (requests, said) = check_with(variables);
        let parts = [format!("Credential={key}/"), format!("/{region}/s3/")];
        assert!(
            parts.iter().all(|it| requests.contains(it)),
            "{requests}{said}"
        );
    }
}

#[test]
fn a_profile_without_keys_is_not_replaced_by_the_role_of_the_host() {
    for name in ["sso", "misspelled"] {
        let (requests, said) = check_with(&[("AWS_PROFILE", name)]);
        assert!(
            requests.is_empty() && said.contains(&format!("the profile {name}")),
            "{requests}{said}"
        );
    }
}

#[test]
fn uploads_have_a_checksum_unless_it_is_turned_off() {
    for (wish, has_checksum) in [("", true), ("WHEN_REQUIRED", false)] {
        let (requests, said) = check_with(&[("AWS_REQUEST_CHECKSUM_CALCULATION", wish)]);
        assert!(requests.starts_with("PUT /b/"), "{requests}{said}");
        assert_eq!(requests.contains("x-amz-checksum-sha256: "), has_checksum);
    }
}
