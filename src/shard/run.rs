//! The tasks of a shard, and the messages that it receives from other threads.

use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use crate::io::executor::{self, yield_to_io};
use crate::io::listener::{Listener, RawConnection};
use crate::io::timer;
use crate::limits::{ACCEPTS_PER_TURN, MESH_TURNS};
use crate::mesh::{Address, Receiver};
use crate::metadata::{ClusterImage, ImageUpdate};
use crate::node::calls::Message;
use crate::quota::Counted;
use crate::shard::clients::{Clients, certificates, connection};
use crate::shard::hub::Owner;
use crate::shard::metrics::Metrics;
use crate::shard::partitions::Partitions;
use crate::shard::peers::peer::Port;
use crate::shard::start::{ShardListener, ShardStart};
use crate::shard::{Shard, audit, drain, limits, survey, upkeep};

/// The time between two looks of a starting broker whether its cluster has let it in.
const UNFENCED_CHECK: Duration = Duration::from_millis(10);

/// Runs a shard on the current executor until it has drained.
pub(crate) async fn run(start: ShardStart) -> io::Result<()> {
    executor::spawn(timer::start()).detach();
    let metrics = Metrics::new(start.metrics.clone(), start.id);
    let partitions = Partitions::new(&start, metrics);
    let clients = Clients::new(&start);
    let (sender, mut receiver) = start.mesh.open_on_shard()?;
    let shard = Shard::new(start.id, partitions, clients, sender);
    for recovered in start.recovered {
        let (id, moves_to) = (recovered.id, recovered.moves_to);
        shard.partitions.take_in(recovered);
        if let Some((hosted, to)) = shard.partitions.get(id).zip(moves_to) {
            shard
                .maintenance
                .move_to(&hosted, shard.partitions.log_dirs.get(to));
        }
    }
    let nothing = ClusterImage::empty(start.image.settings().clone());
    shard.reconcile(&ImageUpdate::between(&nothing, start.image));
    shard.partitions.storage.start();
    shard.maintenance.start();
    shard.replication.start();
    shard.spawn(upkeep::run_group_timers(shard.clone()));
    shard.spawn(upkeep::run_periodic(shard.clone()));
    shard.spawn(limits::run_limits(shard.clone()));
    shard.spawn(certificates::run_reload(shard.clone()));
    audit::start(&shard);
    // The simulation has no admin server.
    if !cfg!(feature = "sim") {
        let bell = shard.metrics.mailbox.open()?;
        shard.spawn(survey::run_surveys(shard.clone(), bell));
    }
    let mut accepting = Vec::new();
    for ShardListener { name, shared, own } in start.listeners {
        if let Some(own) = own {
            let accepted = accept_for_this_core(shard.clone(), own.listen_here()?, name.clone());
            accepting.push(executor::spawn(accepted));
        }
        let accepted = accept(shard.clone(), shared.listen_here()?, name);
        accepting.push(executor::spawn(accepted));
    }
    serve_mesh(&shard, &mut receiver).await;
    for task in accepting {
        task.cancel().await;
    }
    drain::drain(&shard, &mut receiver).await;
    Ok(())
}

/// Handles messages of other threads until the control thread starts the shutdown.
async fn serve_mesh(shard: &Rc<Shard>, receiver: &mut Receiver<Message>) {
    let mut batch = Vec::new();
    let mut turns = 0;
    while !shard.draining.get() {
        turns = (turns + 1) % MESH_TURNS;
        if turns == 0 {
            // While messages keep arriving, this task would never wait. Other tasks of the core need their turn,
            // too.
            yield_to_io().await;
        }
        receiver.recv_batch(&mut batch).await;
        for message in batch.drain(..) {
            shard.take_message(message);
        }
        shard.partitions.storage.pump();
    }
}

/// Accepts connections, and gives each one to the shard with the fewest.
async fn accept(shard: Rc<Shard>, listener: Listener, name: Arc<str>) {
    // Clients give a broker up that does not name itself in its metadata.
    while shard
        .image()
        .broker(shard.image().settings().node_id)
        .is_none()
    {
        timer::sleep(UNFENCED_CHECK).await;
    }
    loop {
        for _ in 0..ACCEPTS_PER_TURN {
            let connection = listener.accept().await;
            if let Some((connection, counted)) = shard.admit(connection, &name).await {
                shard.place(connection, counted);
            }
        }
        yield_to_io().await;
    }
}

/// Accepts connections on the core's own port. They stay on this core.
async fn accept_for_this_core(shard: Rc<Shard>, listener: Listener, name: Arc<str>) {
    loop {
        for _ in 0..ACCEPTS_PER_TURN {
            let connection = listener.accept().await;
            if let Some((connection, counted)) = shard.admit(connection, &name).await {
                shard.metrics.place_here();
                shard.adopt(connection, counted, Port::OfThisCore);
            }
        }
        yield_to_io().await;
    }
}

impl Shard {
    /// Handles one message of the mesh.
    pub fn take_message(self: &Rc<Self>, message: Message) {
        match message {
            Message::Adopt {
                connection,
                counted,
            } => self.adopt(connection, counted, Port::Shared),
            Message::Call { from, token, call } => self.serve_remote(from, token, call),
            Message::Reply { token, reply } => self.calls.answer(token, reply),
            Message::Cancel { from, token } => {
                // Dropping the task cancels the work.
                drop(self.calls.served(from, token));
            }
            Message::FromControl { token, reply } => self.calls.answer_control(token, reply),
            Message::Image(update) => self.apply_image(&update),
            Message::Drain => self.draining.set(true),
            Message::ToControl(_) | Message::ImageApplied { .. } | Message::Drained => {
                debug_assert!(false, "a message of the control thread's came to a shard");
            }
        }
    }

    fn serve_remote(self: &Rc<Self>, from: crate::base::ShardId, token: u64, call: super::Call) {
        let mut work = self.serve(call);
        let mut cx = std::task::Context::from_waker(std::task::Waker::noop());
        if let std::task::Poll::Ready(reply) = work.as_mut().poll(&mut cx) {
            self.reply(from, token, reply);
            return;
        }
        let shard = self.clone();
        let task = executor::spawn(async move {
            let reply = work.await;
            // This may be the running task, which must not be dropped. So detach it.
            if let Some(task) = shard.calls.served(from, token) {
                task.detach();
            }
            shard.reply(from, token, reply);
        });
        self.calls.serving(from, token, task);
    }

    fn reply(&self, to: crate::base::ShardId, token: u64, reply: super::Reply) {
        self.metrics.mesh_messages.increment();
        self.mesh
            .reply(Address::Shard(to), Message::Reply { token, reply });
    }

    /// Gives a new connection to the shard that has the fewest.
    fn place(self: &Rc<Self>, connection: RawConnection, counted: Box<Counted>) {
        let to = self.metrics.place();
        if to == self.id {
            self.adopt(connection, counted, Port::Shared);
        } else {
            let adopt = Message::Adopt {
                connection,
                counted,
            };
            self.send(to, adopt);
        }
    }

    fn adopt(self: &Rc<Self>, connection: RawConnection, counted: Box<Counted>, port: Port) {
        if self.draining.get() {
            // Another shard has sent the connection before it knew of the shutdown. Close it.
            return self.metrics.displace();
        }
        self.metrics.connections_total.increment();
        self.spawn(connection::serve(self.clone(), connection, counted, port));
    }
}
