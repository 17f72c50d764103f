//! The real errors of `object_store`, so that an upgrade which changes them fails a test.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::{env, fs, process, thread};

use super::Objects;
use crate::explained;
use crate::settings::{Bucket, Container, GoogleBucket, GoogleKeys, Location};

/// Clients for S3, Google and Azure, of a server that responds with this status. Without a status, it closes the connection.
fn clouds(status: Option<u16>) -> [Objects; 3] {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = Some(format!("http://{}", listener.local_addr().unwrap()));
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut lines = BufReader::new(&client).lines().map_while(Result::ok);
            let has_request = lines.any(|it| it.is_empty());
            if let Some(status) = status.filter(|_| has_request) {
                let headers = "connection: close\r\ncontent-length: 0\r\n";
                let _ = write!(client, "HTTP/1.1 {status} Status\r\n{headers}\r\n");
            }
        }
    });
    // With a region and credentials, no client asks a metadata service.
    let s3 = Location::S3(Bucket {
        name: "bucket".to_owned(),
        endpoint: endpoint.clone(),
        region: Some("us-east-1".to_owned()),
        key_id: Some("id".to_owned()),
        secret: Some("secret".to_owned()),
        ..Bucket::default()
    });
    let google = Location::Google(GoogleBucket {
        name: "bucket".to_owned(),
        endpoint: endpoint.clone(),
        keys: GoogleKeys::None,
    });
    let azure = Location::Azure(Container {
        name: "container".to_owned(),
        account: Some("account".to_owned()),
        endpoint,
        key: None,
        sas_token: Some("sig=secret".to_owned()),
    });
    [s3, google, azure].map(|it| Objects::open(&it, 0).unwrap())
}

#[tokio::test]
async fn a_range_beyond_the_end_of_an_object_is_empty() {
    for objects in clouds(Some(416)) {
        assert!(objects.get("key", 3..9).await.unwrap().is_empty());
    }
}

#[tokio::test]
async fn a_range_beyond_the_end_of_a_file_is_empty() {
    let root = env::temp_dir().join(format!("ringlog-ranges-{}", process::id()));
    fs::create_dir_all(&root).unwrap();
    fs::write(root.join("key"), "abc").unwrap();
    let objects = Objects::open(&Location::Directory(root.display().to_string()), 0).unwrap();
    assert_eq!(objects.get("key", 2..9).await.unwrap(), "c");
    assert!(objects.get("key", 3..9).await.unwrap().is_empty());
    assert!(objects.get("missing", 3..9).await.is_err());
    fs::remove_dir_all(root).unwrap();
}

#[tokio::test]
async fn the_name_of_a_topic_does_not_hide_a_failed_read() {
    for objects in clouds(Some(503)) {
        assert!(objects.get("InvalidRange/0", 0..9).await.is_err());
    }
}

#[tokio::test]
async fn the_errors_of_the_library_get_their_advice() {
    let [s3, google, azure] = clouds(None);
    let [redirected, ..] = clouds(Some(301));
    for (objects, advice) in [
        (s3, "check rsm.config.storage.s3.endpoint.url"),
        (google, "check rsm.config.storage.gcs.endpoint.url"),
        (azure, "check the account's name"),
        (redirected, "set rsm.config.storage.s3.region"),
    ] {
        let message = explained(&objects.get("key", 0..9).await.unwrap_err());
        assert!(message.starts_with(advice), "{message}");
    }
}
