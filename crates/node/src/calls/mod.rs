//! The messages between the shards and the control thread, as one closed enum. The mesh carries them.

/// A question to another thread, which knows the type of its answer.
pub trait Question {
    type Call;
    type Reply;
    type Answer;

    /// The question as a call.
    fn into_call(self) -> Self::Call;

    /// The answer in a reply to that call.
    fn answer(reply: Self::Reply) -> Option<Self::Answer>;
}

macro_rules! questions {
    ($call:ident => $reply:ident; $($question:ty: $kind:ident -> $answer:ty;)*) => {$(
        impl $crate::calls::Question for $question {
            type Call = $call;
            type Reply = $reply;
            type Answer = $answer;

            fn into_call(self) -> $call {
                $call::$kind(self)
            }

            fn answer(reply: $reply) -> Option<$answer> {
                match reply {
                    $reply::$kind(answer) => Some(answer),
                    _ => None,
                }
            }
        }
    )*};
}

#[doc(hidden)]
pub mod admin;
pub mod control;
#[doc(hidden)]
pub mod handover;
pub mod shard;
pub mod share;

use std::sync::Arc;

use crate::access::Principal;
use crate::base::{MonoMs, ShardId};
use crate::io::listener::RawConnection;
use crate::io::tls::Detached;
use crate::metadata::ImageUpdate;
use crate::quota::Counted;

use control::{ControlReply, ControlRequest};
use shard::{Call, Follower, Reply};

/// The connection of a follower that has logged in, and asked for a stream of records.
#[doc(hidden)]
pub struct Streaming {
    pub channel: Detached,
    pub listener: Arc<str>,
    pub follower: Follower,
    pub principal: Arc<Principal>,
    pub login_end: Option<MonoMs>,
}

/// The messages between threads.
pub enum Message {
    /// A connection that another shard has accepted for this one.
    Adopt {
        connection: RawConnection,
        /// Its place in the limits on connections.
        counted: Box<Counted>,
    },
    /// A follower wants its stream from this shard.
    #[doc(hidden)]
    Stream(Box<Streaming>),
    /// A client's connection moves to this shard between two requests. Only the shards know the type of its state.
    #[doc(hidden)]
    Connection(Box<dyn std::any::Any + Send>),
    /// A call to the owner of a partition.
    Call {
        from: ShardId,
        /// The token that the reply repeats.
        token: u64,
        call: Call,
    },
    /// One of many calls for the same request. Only the last of their replies wakes the caller.
    #[doc(hidden)]
    Part {
        from: ShardId,
        token: u64,
        call: Call,
        wake: ringlog_io::mesh::Wake,
        caller: ringlog_io::mesh::SharedWake,
    },
    /// The answer to a [`Message::Call`].
    Reply {
        /// The token of the call.
        token: u64,
        reply: Reply,
    },
    /// The caller no longer waits for this answer.
    Cancel {
        from: ShardId,
        /// The token of the call.
        token: u64,
    },
    /// The session of a waiting fetch has news.
    #[doc(hidden)]
    Wake { token: u64 },
    /// A partition moves to another shard.
    #[doc(hidden)]
    Handover(Box<handover::Step>),
    /// A connection to this broker has broken.
    #[doc(hidden)]
    Suspect(crate::base::NodeId),
    /// A request to the control thread.
    ToControl(Box<ControlRequest>),
    /// The control thread's answer to a request.
    FromControl {
        /// The token of the request.
        token: u64,
        reply: ControlReply,
    },
    /// The cluster's state has changed.
    Image(ImageUpdate),
    /// A shard has applied the image of this metadata offset.
    ImageApplied {
        shard: ShardId,
        /// The image's metadata offset.
        version: i64,
    },
    /// Shut down: accept no connections, answer the requests in flight, and flush and seal all partitions.
    Drain,
    /// A shard has drained, and has reported its partitions to their data directories.
    Drained,
}
