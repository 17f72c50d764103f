//! The sockets for clients: their options, their shares for the shards, and the ready line that names them.

use std::net::SocketAddr;
use std::sync::Arc;

use super::address::ListenerSockets;
use crate::io::listener::ListenOptions;
use crate::metadata::config::BrokerConfig;
use crate::shard::start::ShardListener;

/// The options of the listening sockets. Kafka's default buffer sizes date from 2011, so settings without a value are
/// left to the kernel.
pub(super) fn listen_options(broker: &BrokerConfig) -> ListenOptions {
    let given = |name: &str, bytes: Option<i32>| {
        bytes
            .filter(|_| broker.is_given(name))
            .and_then(|bytes| usize::try_from(bytes).ok())
    };
    let (send, receive) = ("socket.send.buffer.bytes", "socket.receive.buffer.bytes");
    let mut options = ListenOptions {
        send_buffer_bytes: given(send, broker.socket_send_buffer_bytes),
        receive_buffer_bytes: given(receive, broker.socket_receive_buffer_bytes),
        ..ListenOptions::default()
    };
    if broker.is_given("socket.listen.backlog.size") {
        options.backlog = broker.socket_listen_backlog_size;
    }
    options
}

/// The line with the addresses of the broker.
pub(super) fn ready_line(
    listeners: &[ListenerSockets],
    admin: SocketAddr,
    shards: usize,
) -> String {
    let kafka: Vec<String> = listeners
        .iter()
        .map(|listener| listener.address.to_string())
        .collect();
    let kafka = kafka.join(",");
    format!("ringlog ready kafka={kafka} admin={admin} shards={shards}")
}

/// Divides the sockets of all listeners between the shards.
pub(super) fn of_each_shard(
    listeners: Vec<ListenerSockets>,
    shards: usize,
) -> Vec<Vec<ShardListener>> {
    let mut of_shards: Vec<Vec<ShardListener>> = (0..shards).map(|_| Vec::new()).collect();
    for listener in listeners {
        let name: Arc<str> = listener.name().into();
        let mut cores = listener.cores.into_iter();
        for (shard, shared) in of_shards.iter_mut().zip(listener.shared) {
            shard.push(ShardListener {
                name: name.clone(),
                shared,
                own: cores.next(),
            });
        }
    }
    of_shards
}
