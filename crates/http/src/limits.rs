//! The limits of the HTTP servers and clients, each with its reason.

use std::time::Duration;

pub(crate) use ringlog_metadata::limits::*;

/// The first line and the headers of a request. Tokens with many groups have 16 KiB.
pub const HEAD_BYTES_MAX: usize = 64 << 10;

/// How long a connection may wait for its next request. Go's client keeps one for 90 seconds.
pub const IDLE_MAX: Duration = Duration::from_secs(120);

/// The time for a handshake, and for the body of a request.
pub const ARRIVAL_MAX: Duration = Duration::from_secs(30);

/// How long a client may take no byte of its answer.
pub const STALL_MAX: Duration = Duration::from_secs(60);

/// While others need its memory, a transfer may make no progress for this long, and a response may take this long in all.
pub(crate) const SHORTAGE_STALL_MAX: Duration = Duration::from_secs(5);
pub(crate) const SHORTAGE_RESPONSE_MAX: Duration = Duration::from_secs(30);

/// The same for a request body, or for one record of a stream. It ends well before others give up their wait for memory.
pub(crate) const SHORTAGE_ARRIVAL_MAX: Duration = Duration::from_secs(10);

/// The part of the broker's memory limit that is the budget of a server.
pub(crate) const SERVER_MEMORY_SHARE: u64 = 8;

/// How long a request body waits for memory, which outlasts stalled transfers, and how often it checks.
pub(crate) const MEMORY_WAIT_MAX: Duration = Duration::from_secs(20);
pub(crate) const MEMORY_RETRY_PAUSE: Duration = Duration::from_millis(20);

/// The most bytes of bodies that the registry holds, of requests and of unsent answers. Small ones are free, so look-ups never fail for large ones.
pub const HELD_BYTES_MAX: usize = 256 << 20;
pub const FREE_BODY_BYTES: usize = 32 << 10;

/// How often a handler checks whether its response has arrived. Hosts delay an acknowledgement for up to 200 ms.
pub(crate) const RECEIPT_PAUSE: Duration = Duration::from_millis(1);

/// How often a connection that has ended with such a response checks whether the client has closed it too.
pub(crate) const RECEIPT_LINGER: Duration = Duration::from_millis(20);

/// The pause between attempts to accept a connection while the process has no free file descriptor.
pub const EXHAUSTED_PAUSE: Duration = Duration::from_millis(100);

/// How long a request to the Kubernetes API server is retried. That outlasts the failover of a server, and ends before Strimzi's
/// default liveness probe kills the pod. A longer outage is left to the kubelet, which restarts the container.
pub(crate) const KUBERNETES_RETRY_MAX: Duration = Duration::from_secs(20);

/// The first and the longest pause between those attempts. They allow ten attempts, which spares an overloaded server.
pub(crate) const KUBERNETES_PAUSE_MS_MIN: u64 = 100;
pub(crate) const KUBERNETES_PAUSE_MS_MAX: u64 = 4_000;

/// The time for one attempt to connect, and then to get the response. Each leaves time for another attempt, which may reach
/// another server.
pub(crate) const KUBERNETES_CONNECT_MAX: Duration = Duration::from_secs(5);
pub(crate) const KUBERNETES_RESPONSE_MAX: Duration = Duration::from_secs(10);

/// The JSON of a Secret or a ConfigMap. Kubernetes allows 1 MiB of data, and an escaped byte takes up to six.
pub(crate) const KUBERNETES_RESPONSE_BYTES_MAX: usize = 8 << 20;
