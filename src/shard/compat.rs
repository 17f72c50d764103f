//! Methods of the hub that programs may also name by a path, such as `Shard::image`. `Deref` does not cover that.

use std::cell::Ref;
use std::rc::Rc;
use std::sync::Arc;

use crate::base::{Now, ShardId};
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;
use crate::node::calls::control::{ControlCall, ControlReply};
use crate::node::calls::shard::{Call, Reply};
use crate::node::calls::{Message, Question};
use crate::shard::Shard;
use crate::shard::hub::pending::Pending;

impl Shard {
    pub fn image(&self) -> Arc<ClusterImage> {
        self.hub.image()
    }

    pub fn config(&self) -> Ref<'_, BrokerConfig> {
        self.hub.config()
    }

    pub fn now(&self) -> Now {
        self.hub.now()
    }

    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.hub.spawn(task);
    }

    pub fn ask<Q>(self: &Rc<Self>, owner: ShardId, question: Q) -> Pending<Q>
    where
        Q: Question<Call = Call, Reply = Reply>,
    {
        self.hub.ask(owner, question)
    }

    pub fn ask_control<Q>(&self, question: Q) -> impl Future<Output = Option<Q::Answer>>
    where
        Q: Question<Call = ControlCall, Reply = ControlReply>,
    {
        self.hub.ask_control(question)
    }

    pub fn briefly<T>(
        &self,
        decision: impl Future<Output = Option<T>>,
    ) -> impl Future<Output = Option<T>> {
        self.hub.briefly(decision)
    }

    pub fn send(self: &Rc<Self>, to: ShardId, message: Message) {
        self.hub.send(to, message);
    }
}
