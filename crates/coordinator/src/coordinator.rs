//! The common part of all coordinators. A coordinator is a pure state machine, and the records of one partition of an
//! internal topic are its state. [`group`](crate::group) has the coordinator of consumer groups.
//!
//! The driver replays the partition, passes in requests with the current time, and carries out the [`Effects`]. It also
//! reports completed appends and expired timers.

pub mod latest;
#[cfg(test)]
pub(crate) mod tests;

use std::fmt::Display;
use std::sync::Arc;

use bytes::Bytes;

use crate::base::{MonoMs, Now, ProducerEpoch, ProducerId, TopicId};
use crate::metadata::ClusterImage;
use crate::protocol::ErrorCode;
use crate::quota::budget::Payer;

/// The effects, which the driver applies in this order.
pub type Effects<R> = Vec<Effect<R>>;

/// Identifies a request whose reply may come later. Each token gets exactly one reply.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ReplyToken(pub u64);

/// Identifies an append until [`Machine::on_appended`] reports it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct AppendId(pub u64);

/// One thing that the driver must do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect<R> {
    /// Answer a request. An error is the answer to the request as a whole.
    Reply {
        token: ReplyToken,
        response: Result<R, ErrorCode>,
    },
    /// Append these records to the coordinator's partition as one batch, stamped with the time of
    /// the call, and report through `on_appended` when they are durable or have failed.
    Append {
        append_id: AppendId,
        /// The records to write, in order. Never empty.
        records: Vec<CoordinatorRecord>,
    },
    /// The same for records that are part of a producer's transaction.
    AppendInTransaction {
        append_id: AppendId,
        producer: (ProducerId, ProducerEpoch),
        /// The records to write, in order. Never empty.
        records: Vec<CoordinatorRecord>,
    },
}

impl<R> Effect<R> {
    pub fn reply(token: ReplyToken, response: R) -> Effect<R> {
        Effect::Reply {
            token,
            response: Ok(response),
        }
    }

    pub(crate) fn refuse(token: ReplyToken, error: ErrorCode) -> Effect<R> {
        Effect::Reply {
            token,
            response: Err(error),
        }
    }
}

/// A record of an internal topic, in Kafka's own format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CoordinatorRecord {
    pub key: Bytes,
    /// None for a tombstone.
    pub value: Option<Bytes>,
}

/// A request, and the principal that pays for the state that it adds.
#[doc(hidden)]
pub struct Paid<R>(pub Payer, pub R);

/// Returns the id of the topic that currently has this name, if it exists.
pub type TopicIds<'a> = &'a dyn Fn(&str) -> Option<TopicId>;

/// The state machine of one partition. It serves one term as leader: the driver creates it, replays the partition, lets
/// requests in after [`on_loaded`](Self::on_loaded), and drops it after [`on_unloaded`](Self::on_unloaded).
pub trait Machine: 'static {
    type Request;
    type Response;
    type ReplayError: Display;

    /// The name of its duty in log lines, such as `consumer groups`.
    const SERVES: &'static str;

    /// True if a record replaces all earlier ones with its key, so that a load may skip those.
    const IS_COMPACTED: bool = true;

    /// The state of the cluster. The driver passes it in before every event.
    fn on_image(&mut self, _image: &Arc<ClusterImage>) {}

    /// The driver calls this before every timer. For a retention time, `clock` returns the present time without the forward
    /// [jumps](crate::base::Jumps) that do not count yet.
    fn on_clock(&mut self, _clock: fn(i64) -> Now) {}

    /// The payer of the [`Paid`] request that follows. After that request, it is unknown again.
    #[doc(hidden)]
    fn on_payer(&mut self, _payer: Payer) {}

    /// Rebuilds state from one record of the partition, in log order. A record with an error is skipped.
    fn replay(
        &mut self,
        key: &[u8],
        value: Option<&[u8]>,
        topic_ids: TopicIds<'_>,
    ) -> Result<(), Self::ReplayError>;

    /// Rebuilds state from one record of a transaction that was open when the log was read. By default, no record can be
    /// part of one.
    fn replay_open(
        &mut self,
        _producer: ProducerId,
        _key: &[u8],
        _value: Option<&[u8]>,
        _topic_ids: TopicIds<'_>,
    ) -> Result<(), Self::ReplayError> {
        Ok(())
    }

    /// A producer's transaction ends at this place of the log.
    fn replay_end(&mut self, _producer: ProducerId, _committed: bool) {}

    /// The partition has been replayed: timers start, and requests may follow.
    fn on_loaded(&mut self, now: Now, out: &mut Effects<Self::Response>);

    /// Handles a request. The reply may come later.
    fn on_request(
        &mut self,
        now: Now,
        request: Self::Request,
        token: ReplyToken,
        out: &mut Effects<Self::Response>,
    );

    /// An append is durable, or has failed with this code. The driver reports each append once, in any order. Appends
    /// take effect in the order of the log.
    fn on_appended(
        &mut self,
        now: Now,
        append_id: AppendId,
        result: Result<(), ErrorCode>,
        out: &mut Effects<Self::Response>,
    );

    /// The time of the next call to [`on_timer`](Self::on_timer).
    fn next_deadline(&self) -> Option<MonoMs>;

    /// Handles the timers that are due. One call handles a bounded number; the others stay due.
    fn on_timer(&mut self, now: Now, topic_ids: TopicIds<'_>, out: &mut Effects<Self::Response>);

    /// Topics were deleted.
    fn on_topics_deleted(&mut self, now: Now);

    /// The broker shuts down. Writes the records that would otherwise follow soon.
    fn on_shutdown(
        &mut self,
        _now: Now,
        _topic_ids: TopicIds<'_>,
        _out: &mut Effects<Self::Response>,
    ) {
    }

    /// The partition has another leader, or is being removed. Answers all waiting requests with `NOT_COORDINATOR`, and
    /// drops all state.
    fn on_unloaded(&mut self, out: &mut Effects<Self::Response>);
}

/// Defines the requests to a coordinator: `Request => method -> type of the response;`. The first line names a trait, by which
/// each request knows the type of its response.
macro_rules! requests {
    ($asked:ident; $($request:ident => $handle:ident -> $response:ty;)*) => {
        /// A request to this coordinator, which knows the type of its response.
        pub trait $asked {
            type Response;

            fn into_request(self) -> Request;

            /// The response to this request, or `None` if it belongs to another request.
            fn response(response: Response) -> Option<Self::Response>;
        }

        /// All requests to this coordinator.
        pub enum Request {
            $($request($request),)*
            Paid(Box<$crate::coordinator::Paid<Request>>),
        }

        /// The responses, by the names of their requests.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Response {
            $($request($response),)*
        }

        impl Coordinator {
            fn handle(
                &mut self,
                now: Now,
                request: Request,
                token: ReplyToken,
                out: &mut Effects,
            ) {
                match request {
                    $(Request::$request(request) => self.$handle(now, request, token, out),)*
                    Request::Paid(paid) => {
                        let $crate::coordinator::Paid(payer, request) = *paid;
                        $crate::coordinator::Machine::on_payer(self, payer);
                        self.handle(now, request, token, out);
                        $crate::coordinator::Machine::on_payer(self, Default::default());
                    }
                }
            }
        }

        impl<R: $asked> $asked for $crate::coordinator::Paid<R> {
            type Response = R::Response;

            fn into_request(self) -> Request {
                let paid = $crate::coordinator::Paid(self.0, self.1.into_request());
                Request::Paid(Box::new(paid))
            }

            fn response(response: Response) -> Option<R::Response> {
                R::response(response)
            }
        }

        $(impl $asked for $request {
            type Response = $response;

            fn into_request(self) -> Request {
                Request::$request(self)
            }

            fn response(response: Response) -> Option<$response> {
                match response {
                    Response::$request(response) => Some(response),
                    _ => None,
                }
            }
        })*
    };
}
pub(crate) use requests;
