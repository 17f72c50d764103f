//! The bodies of requests and answers. Large ones share the server's budget, by the bytes that have arrived or are unsent.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use bytes::{Buf, Bytes};
use http_body_util::BodyExt;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::{Budget, Charge, Purpose, Receipt};
use crate::fault::{self, Fault, Result};
use crate::limits::{
    ARRIVAL_MAX, FREE_BODY_BYTES, MEMORY_WAIT_MAX, SHORTAGE_ARRIVAL_MAX, SHORTAGE_STALL_MAX,
};

pub struct Arriving {
    body: Incoming,
    budget: Arc<Budget>,
    weight: usize,
    /// The bytes that have arrived, and are not taken yet.
    pub bytes: Vec<u8>,
    charge: Charge,
    /// The length of `bytes` after the last frame, and how long the client has taken to send the charged ones.
    last_len: usize,
    waited: Duration,
}

impl Arriving {
    pub(super) fn new(body: Incoming, budget: Arc<Budget>, weight: usize) -> Arriving {
        Arriving {
            body,
            bytes: Vec::new(),
            charge: budget.charge(Purpose::Request),
            budget,
            weight,
            last_len: 0,
            waited: Duration::ZERO,
        }
    }

    pub async fn whole(&mut self, bytes_max: usize) -> Result<Bytes> {
        if self.body.is_end_stream() {
            return Ok(Bytes::new());
        }
        let all = async {
            while self.more(bytes_max).await? {}
            let charge = std::mem::replace(&mut self.charge, self.budget.charge(Purpose::Request));
            Ok(charge.attach(std::mem::take(&mut self.bytes).into()))
        };
        let late = || {
            Fault::new(
                408,
                format_args!(
                    "The request body did not arrive within {} s",
                    ARRIVAL_MAX.as_secs()
                ),
            )
        };
        timeout(ARRIVAL_MAX, all)
            .await
            .unwrap_or_else(|_| Err(late()))
    }

    /// Waits for further bytes. Returns false at the end of the body.
    pub async fn more(&mut self, bytes_max: usize) -> Result<bool> {
        // The reader of a stream may have taken bytes since the last call.
        self.bytes.shrink_to(2 * self.bytes.len());
        let cost = self.cost();
        self.charge.set(cost);
        if self.bytes.len() < self.last_len {
            self.waited = Duration::ZERO;
        }
        let grace = SHORTAGE_STALL_MAX.min(SHORTAGE_ARRIVAL_MAX.saturating_sub(self.waited));
        let begun = Instant::now();
        let frame = tokio::select! {
            biased;
            frame = self.body.frame() => frame,
            () = self.budget.shortage_after(grace), if cost > 0 => {
                return Err(Fault::new(408, "The request body stalled while other requests needed its memory"));
            }
        };
        if cost > 0 {
            self.waited += begun.elapsed();
        }
        let Some(frame) = frame else {
            return Ok(false);
        };
        let frame = frame.map_err(|why| {
            Fault::new(
                fault::MALFORMED,
                format_args!("The request body was not received completely: {why}"),
            )
        })?;
        self.bytes
            .extend_from_slice(&frame.into_data().unwrap_or_default());
        if self.bytes.len() > bytes_max {
            self.discard().await;
            return Err(Fault::new(
                fault::BODY_TOO_LARGE,
                format_args!("The request body has more than {bytes_max} bytes"),
            ));
        }
        self.last_len = self.bytes.len();
        if !self.charge.grow(self.cost(), MEMORY_WAIT_MAX).await {
            self.discard().await;
            return Err(busy());
        }
        Ok(true)
    }

    fn cost(&self) -> usize {
        match self.bytes.len() {
            ..=FREE_BODY_BYTES => 0,
            len => len * self.weight,
        }
    }

    /// Most clients read the answer only after they have sent everything.
    async fn discard(&mut self) {
        self.bytes = Vec::new();
        self.charge.set(0);
        let _ = timeout(ARRIVAL_MAX / 10, async {
            while let Some(Ok(_)) = self.body.frame().await {}
        })
        .await;
    }
}

fn busy() -> Fault {
    Fault::new(
        fault::BUSY,
        "Too many large requests and responses are in progress: try again",
    )
}

/// The body of an answer.
pub enum Payload {
    Whole(Bytes),
    /// The answer reports work that is done, so it is sent even if the server has no room.
    Owed(Bytes),
    /// The work counts as done only once the answer has arrived. The handler charges these bytes, and also charges pieces.
    Tracked(Bytes, Receipt),
    Pieces(mpsc::Receiver<Bytes>),
}

impl Payload {
    pub(super) fn charged(self, budget: &Arc<Budget>) -> Result<Payload> {
        let mut charge = budget.charge(Purpose::Response);
        Ok(match self {
            Payload::Whole(bytes) if bytes.len() > FREE_BODY_BYTES => {
                if !charge.try_grow(bytes.len()) {
                    return Err(busy());
                }
                Payload::Whole(charge.attach(bytes))
            }
            Payload::Owed(bytes) if bytes.len() > FREE_BODY_BYTES => {
                Payload::Whole(charge.cover(bytes))
            }
            free => free,
        })
    }
}

/// Bytes that wait for the connection, which advances over them as it writes.
pub struct Unsent(Bytes, Option<Receipt>);

impl Buf for Unsent {
    fn remaining(&self) -> usize {
        self.0.len()
    }

    fn chunk(&self) -> &[u8] {
        &self.0
    }

    fn advance(&mut self, count: usize) {
        self.0.advance(count);
        if let Some(receipt) = self.1.take_if(|_| self.0.is_empty()) {
            receipt.note_written();
        }
    }
}

impl Body for Payload {
    type Data = Unsent;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Unsent>, Infallible>>> {
        let rest = |bytes: &mut Bytes| Some(std::mem::take(bytes)).filter(|it| !it.is_empty());
        let (next, receipt) = match self.get_mut() {
            Payload::Whole(bytes) | Payload::Owed(bytes) => (rest(bytes), None),
            Payload::Tracked(bytes, receipt) => (rest(bytes), Some(receipt.clone())),
            Payload::Pieces(pieces) => (ready!(pieces.poll_recv(cx)), None),
        };
        Poll::Ready(next.map(|bytes| Ok(Frame::data(Unsent(bytes, receipt)))))
    }

    fn is_end_stream(&self) -> bool {
        self.size_hint().exact() == Some(0)
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Payload::Whole(bytes) | Payload::Owed(bytes) | Payload::Tracked(bytes, _) => {
                SizeHint::with_exact(bytes.len() as u64)
            }
            Payload::Pieces(_) => SizeHint::new(),
        }
    }
}

#[cfg(test)]
#[tokio::test]
async fn an_answer_needs_room_and_has_a_receipt_only_at_its_end() {
    const LEN: usize = 2 * FREE_BODY_BYTES;
    let (room, body) = (Budget::new(LEN + 1), Bytes::from(vec![0; LEN]));
    let receipt = Receipt::default();
    let charged = room.charge(Purpose::Response).cover(body.clone());
    let frame = Payload::Tracked(charged, receipt.clone()).frame().await;
    let mut unsent = frame.unwrap().unwrap().into_data().ok().unwrap();
    let whole = || Payload::Whole(body.clone()).charged(&room);
    let overdraft = whole().unwrap();
    assert_eq!(whole().err().map(|it| it.code), Some(fault::BUSY));
    let _owed = Payload::Owed(body.clone()).charged(&room).unwrap();
    drop(overdraft);
    assert_eq!(room.free_bytes(), 0);
    unsent.advance(LEN - 1);
    assert!(!receipt.is_written());
    unsent.advance(1);
    assert!(receipt.is_written());
}
