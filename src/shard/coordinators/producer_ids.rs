//! The producer ids that a shard may assign. It gets them from the controller, one block at a time.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;

use crate::base::ProducerId;
use crate::limits::LINKED_PRODUCER_IDS;
use crate::node::calls::control::NextProducerIds;
use crate::protocol::ErrorCode;
use crate::shard::calls::oneshot::{Sender, oneshot};
use crate::shard::hub::Hub;

#[derive(Default)]
pub struct ProducerIds {
    block: RefCell<Range<i64>>,
    /// The requests that wait for the next block. The first one has asked for it.
    waiting: RefCell<Vec<Sender<()>>>,
}

pub(crate) async fn next_id(hub: &Rc<Hub>, ids: &Rc<ProducerIds>) -> Result<ProducerId, ErrorCode> {
    loop {
        // The first linked topic moves the cluster's ids away from those that a source may assign.
        let has_moved = hub.image().next_producer_id().get() >= LINKED_PRODUCER_IDS.start;
        let id = ids.block.borrow_mut().next();
        if let Some(id) = id.filter(|id| !has_moved || *id >= LINKED_PRODUCER_IDS.start) {
            return Ok(ProducerId(id));
        }
        ids.block.take();
        let (sender, refilled) = oneshot();
        ids.waiting.borrow_mut().push(sender);
        if ids.waiting.borrow().len() == 1 {
            hub.spawn(refill(hub.clone(), ids.clone()));
        }
        let refilled = hub.briefly(refilled).await;
        refilled.ok_or(ErrorCode::CoordinatorLoadInProgress)?;
    }
}

async fn refill(hub: Rc<Hub>, ids: Rc<ProducerIds>) {
    let answer = hub.ask_control(NextProducerIds).await;
    let waiting = ids.waiting.take();
    if let Some(Ok(block)) = answer {
        let first = block.first.get();
        ids.block.replace(first..first + block.len);
        waiting.into_iter().for_each(|sender| sender.send(()));
    }
}
