use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use super::*;
use crate::base::TopicId;
use crate::metadata::config::PeerSecurity;
use crate::protocol::encode_response;
use crate::protocol::messages::ApiVersionsResponse;
use crate::protocol::messages::api_versions::ApiVersion;
use crate::protocol::messages::delete_topics::DeletableTopicResult;

/// A broker whose topic `orders` was recreated: it knows the name, but no id. It answers until the first DeleteTopics request.
fn serve(mut socket: TcpStream, max_version: i16) {
    let versions = ApiVersionsResponse {
        api_keys: vec![ApiVersion {
            api_key: ApiKey::DeleteTopics.code(),
            min_version: 1,
            max_version,
        }],
        ..Default::default()
    };
    loop {
        let mut length = [0; 4];
        socket.read_exact(&mut length).unwrap();
        let mut request = vec![0; u32::from_be_bytes(length) as usize];
        socket.read_exact(&mut request).unwrap();
        let [key, version] = [0, 2].map(|at| i16::from_be_bytes([request[at], request[at + 1]]));
        let id = i32::from_be_bytes(request[4..8].try_into().unwrap());
        if key == ApiKey::ApiVersions.code() {
            let frame = encode_response(id, version, &versions).unwrap();
            socket.write_all(&frame.buf).unwrap();
            continue;
        }
        let (name, code) = match request.windows(6).any(|it| it == b"orders") {
            true => (Some("orders"), ErrorCode::None),
            false => (None, ErrorCode::UnknownTopicId),
        };
        let response = DeleteTopicsResponse {
            responses: vec![DeletableTopicResult {
                name,
                error_code: code.code(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let frame = encode_response(id, version, &response).unwrap();
        socket.write_all(&frame.buf).unwrap();
        return;
    }
}

fn delete(id: TopicId, max_version: i16) -> Result<(), ClientError> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || serve(listener.accept().unwrap().0, max_version));
    let topic = Topic {
        name: "orders".to_owned(),
        id,
        is_internal: false,
        partitions: Vec::new(),
    };
    let timeout = Duration::from_secs(60);
    let mut client = Client::connect(&address, "test", timeout, &PeerSecurity::default())?;
    client.delete_described(&topic, 1000)
}

#[test]
fn a_described_topic_is_deleted_by_id_if_possible() {
    let old_id = TopicId([7; 16]);
    let error = delete(old_id, 6).unwrap_err();
    assert!(error.is(ErrorCode::UnknownTopicOrPartition), "{error}");
    assert!(error.to_string().starts_with("deleting the topic orders "));
    delete(old_id, 5).unwrap();
    delete(TopicId::ZERO, 6).unwrap();
}
