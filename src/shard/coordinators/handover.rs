//! Moves a coordinator to another shard together with its partition. Its state machine moves as it is, so nothing is loaded again,
//! and no group rebalances.

use std::any::Any;
use std::collections::BTreeMap;
use std::rc::Rc;

use super::host::{Answer, AnyHost, Event, Host, Stage};
use super::{Coordinators, Home, Hosts, endings, pruning};
use crate::base::defects::{Defect, has};
use crate::base::{MonoMs, ShardId, TopicPartition};
use crate::coordinator::{Machine, ReplyToken};
use crate::limits::GROUP_TIMERS_LATE_MS;
use crate::mesh::Address;
use crate::node::calls::shard::{GroupJob, Reply, ShareStateJob, Term, TransactionJob};
use crate::node::calls::{Message, Question};
use crate::protocol::ErrorCode;
use crate::shard::calls::oneshot::{Receiver, Sender, oneshot};
use crate::shard::hosted::Hosted;
use crate::shard::hub::Hub;
use crate::shard::storage::acks::AckSink;
use crate::{group, share_state, transaction};

/// What a partition of an internal topic takes along. It has at most one coordinator, and none as a follower.
struct Packed {
    home: Home,
    groups: Option<Moving<group::Coordinator>>,
    transactions: Option<Moving<transaction::Coordinator>>,
    shares: Option<Moving<share_state::Coordinator>>,
}

/// A coordinator on its way to another shard.
struct Moving<M: Machine> {
    machine: M,
    term: Term,
    next_token: u64,
    prune_at: Option<MonoMs>,
    /// The requests that wait, each with the token of a call that the old owner has opened for its answer.
    replies: Vec<(ReplyToken, u64)>,
    /// The batches whose results the machine has not seen, in log order.
    batches: Vec<(Commit, Event<M>)>,
}

enum Commit {
    Ended(Result<(), ErrorCode>),
    /// With the old owner's token for the acknowledgement.
    Pending(u64),
}

/// Converts the answers of a coordinator for the way back to the old owner.
trait Relayed: Machine {
    fn into_reply(answer: Box<Answer<Self>>) -> Reply;
    fn from_reply(reply: Reply) -> Option<Box<Answer<Self>>>;
}

macro_rules! relayed {
    ($($machine:ty: $job:ty => $variant:ident;)*) => {$(
        impl Relayed for $machine {
            fn into_reply(answer: Box<Answer<Self>>) -> Reply {
                Reply::$variant(answer)
            }

            fn from_reply(reply: Reply) -> Option<Box<Answer<Self>>> {
                <Box<$job>>::answer(reply)
            }
        }
    )*};
}

relayed! {
    group::Coordinator: GroupJob => Group;
    transaction::Coordinator: TransactionJob => Transaction;
    share_state::Coordinator: ShareStateJob => ShareState;
}

/// The acknowledgements that an arriving partition still owes, by the old owner's tokens. The coordinator must see each one before
/// the old owner does, or a client could read old offsets after its transaction has ended.
#[derive(Default)]
pub(crate) struct OwedAcks(BTreeMap<u64, OwedAck>);

struct OwedAck {
    token: u64,
    result: Receiver<Result<(), ErrorCode>>,
    /// This shard's token that passes the result on to the old owner.
    relay: u64,
}

impl OwedAcks {
    /// Returns the token that the partition must use from now on.
    pub(crate) fn intercept(&mut self, hub: &Hub, old_token: u64, relay: u64) -> u64 {
        let (sender, result) = oneshot();
        let token = hub.partitions.storage.acks.open(AckSink::Own(sender));
        self.0.insert(
            old_token,
            OwedAck {
                token,
                result,
                relay,
            },
        );
        token
    }
}

impl OwedAck {
    fn pass_on(self, hub: &Rc<Hub>, first: impl FnOnce(&Rc<Hub>, Result<(), ErrorCode>) + 'static) {
        let hub_then = hub.clone();
        hub.spawn(async move {
            let result = self.result.await.unwrap_or(Err(ErrorCode::NotCoordinator));
            first(&hub_then, result);
            hub_then.partitions.storage.acks.answer(self.relay, result);
        });
    }
}

impl Coordinators {
    /// False while the partition's coordinator is loading.
    pub(crate) fn may_move(&self, id: TopicPartition) -> bool {
        is_settled(&self.groups, id)
            && is_settled(&self.transactions, id)
            && is_settled(&self.shares, id)
    }

    /// A handover has held the requests for this shard since that time. Heartbeats may wait behind them in their connections.
    pub(crate) fn catch_up_if_stalled(&self, held_since: MonoMs, now: MonoMs) {
        if held_since.plus_ms(GROUP_TIMERS_LATE_MS) < now {
            self.shared.needs_catch_up.set(true);
            self.shared.timers.ring();
        }
    }

    /// The partition leaves this shard.
    pub(crate) fn forget_home(&self, id: TopicPartition) {
        self.homes.borrow_mut().remove(&id);
    }

    /// Packs the coordinator of a partition that has just been packed, for [`take_over`](Self::take_over).
    pub(crate) fn give(&self, hub: &Rc<Hub>, id: TopicPartition) -> Box<dyn Any + Send> {
        let home = self.home_of(id);
        self.forget_home(id);
        Box::new(Packed {
            home,
            groups: pack(&self.groups, hub, id),
            transactions: pack(&self.transactions, hub, id),
            shares: pack(&self.shares, hub, id),
        })
    }

    /// Continues the coordinator of another shard.
    pub(crate) fn take_over(
        &self,
        hub: &Rc<Hub>,
        hosted: &Rc<Hosted>,
        from: ShardId,
        packed: Box<dyn Any + Send>,
        owed: OwedAcks,
    ) {
        let packed: Packed = *packed.downcast().expect("`give` has packed it");
        self.homes.borrow_mut().insert(hosted.id, packed.home);
        let mut arrival = Arrival {
            coordinators: self,
            hub,
            hosted,
            from,
            owed,
        };
        if let Some(moving) = packed.groups {
            arrival.unpack(&self.groups, moving);
        }
        if let Some(moving) = packed.transactions {
            let host = arrival.unpack(&self.transactions, moving);
            hub.spawn(endings::write_all(hub.clone(), host));
        }
        if let Some(moving) = packed.shares {
            let host = arrival.unpack(&self.shares, moving);
            hub.spawn(pruning::run(hub.clone(), Rc::downgrade(&host)));
        }
        for ack in arrival.owed.0.into_values() {
            ack.pass_on(hub, |_, _| {});
        }
    }
}

fn is_settled<M: Machine>(hosts: &Hosts<M>, id: TopicPartition) -> bool {
    hosts.borrow().get(&id).is_none_or(|it| it.is_open())
}

fn pack<M: Relayed>(hosts: &Hosts<M>, hub: &Rc<Hub>, id: TopicPartition) -> Option<Moving<M>> {
    let host = hosts.borrow_mut().remove(&id)?;
    let machine = host.take_machine();
    if has(Defect::HandoverDropsCoordinatorWrites) {
        host.awaited.take();
    }
    if has(Defect::HandoverDropsWaitingRequests) {
        host.replies.take();
    }
    let replies = host.replies.take().into_iter();
    let batches = host.awaited.take().into_values().map(|it| {
        let commit = (it.result.get()).map_or(Commit::Pending(it.token), Commit::Ended);
        (commit, it.event)
    });
    Some(Moving {
        machine,
        term: host.term.clone(),
        next_token: host.next_token.get(),
        prune_at: host.prune_at.get(),
        replies: (replies.map(|(token, sender)| (token, call_for::<M>(hub, sender)))).collect(),
        batches: batches.collect(),
    })
}

/// Opens a call whose reply answers a waiting request.
fn call_for<M: Relayed>(hub: &Hub, sender: Sender<Answer<M>>) -> u64 {
    let (token, reply) = hub.calls.open();
    hub.spawn(async move {
        if let Some(answer) = reply.await.and_then(M::from_reply) {
            sender.send(*answer);
        }
    });
    token
}

struct Arrival<'a> {
    coordinators: &'a Coordinators,
    hub: &'a Rc<Hub>,
    hosted: &'a Rc<Hosted>,
    from: ShardId,
    owed: OwedAcks,
}

impl Arrival<'_> {
    fn unpack<M: Relayed>(&mut self, hosts: &Hosts<M>, moving: Moving<M>) -> Rc<Host<M>> {
        let shared = self.coordinators.shared.clone();
        let host = Host::in_term(self.hosted.clone(), moving.machine, shared, moving.term);
        host.stage.set(Stage::Open);
        host.next_token.set(moving.next_token);
        host.prune_at.set(moving.prune_at);
        hosts.borrow_mut().insert(self.hosted.id, host.clone());
        for (token, call) in moving.replies {
            self.relay_answer(&host, token, call);
        }
        for (commit, event) in moving.batches {
            self.resume_batch(&host, commit, event);
        }
        let (shared, now) = (&self.coordinators.shared, self.hub.now().mono);
        if host
            .next_deadline()
            .is_some_and(|due| due.plus_ms(GROUP_TIMERS_LATE_MS) < now)
        {
            shared.needs_catch_up.set(true);
        }
        shared.timers.ring();
        host
    }

    fn relay_answer<M: Relayed>(&self, host: &Rc<Host<M>>, token: ReplyToken, call: u64) {
        let (sender, answer) = oneshot();
        host.replies.borrow_mut().insert(token, sender);
        let (hub, host, to) = (self.hub.clone(), host.clone(), Address::Shard(self.from));
        let timeout_ms = hub.config().commit_timeout_ms();
        self.hub.spawn(async move {
            let answer = host.unless_stalled(answer, timeout_ms).await;
            let reply = M::into_reply(Box::new(answer.unwrap_or(Err(ErrorCode::NotCoordinator))));
            hub.mesh.reply(to, Message::Reply { token: call, reply });
        });
    }

    fn resume_batch<M: Machine>(&mut self, host: &Rc<Host<M>>, commit: Commit, event: Event<M>) {
        let ack = match commit {
            Commit::Ended(result) => return host.report(self.hub, event, result),
            Commit::Pending(token) => self.owed.0.remove(&token),
        };
        let ack = ack.expect("a partition answers each token, or takes it along");
        let (key, host) = (host.expect(ack.token, &ack.result, event), host.clone());
        ack.pass_on(self.hub, move |hub, result| host.settle(hub, key, result));
    }
}
