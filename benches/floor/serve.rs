//! The floor of whole loads: a server for `ringlog bench` that makes only the necessary system calls. It is no broker: it
//! keeps no state of producers or groups, checks nothing but checksums, and cannot read its files again.
//!
//! One thread works in rounds. It reads all requests that have arrived, sends their batches to the other nodes, and makes
//! them durable with one write. When all nodes have done so, it answers producers and the consumers that wait.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use std::{fs, io, mem};

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{self, Interval};

use super::link::Link;
use super::requests::{Node, Round, Session};

/// A fetch without news waits for one to two ticks.
const TICK: Duration = Duration::from_millis(250);

const RECONNECT_AFTER: Duration = Duration::from_millis(20);

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The addresses of all nodes. Each node has a replica of each partition.
    #[arg(long, value_name = "IP:PORT,...", value_delimiter = ',')]
    #[arg(required = true)]
    nodes: Vec<SocketAddr>,
    /// The position of this node among them.
    #[arg(long, default_value_t = 0)]
    node: usize,
    /// All topics.
    #[arg(long, value_name = "NAME=PARTITIONS,...", value_delimiter = ',', value_parser = topic)]
    topics: Vec<(String, usize)>,
    /// Serve TLS with the key and the certificate in this PEM file. Only for a single node.
    #[arg(long, value_name = "FILE")]
    tls: Option<PathBuf>,
    /// The directory for the files. They stay.
    #[arg(long, value_name = "DIR")]
    directory: PathBuf,
}

#[derive(Debug, thiserror::Error)]
#[error("give NAME=PARTITIONS")]
struct InvalidTopic;

fn topic(text: &str) -> Result<(String, usize), InvalidTopic> {
    let parse = |(name, count): (&str, &str)| Some((name.to_owned(), count.parse().ok()?));
    let parsed = text.split_once('=').and_then(parse);
    parsed.ok_or(InvalidTopic)
}

/// Serves until the process is killed.
pub(crate) fn run(options: Options) -> io::Result<()> {
    let Some(&address) = options.nodes.get(options.node) else {
        return Err(io::Error::other("--node is no position in --nodes"));
    };
    fs::create_dir_all(&options.directory)?;
    let node = Node::new(options.nodes.clone(), &options.topics, &options.directory)?;
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_all().build()?.block_on(async {
        let mut server = Server {
            node,
            listener: TcpListener::bind(address).await?,
            tls: options.tls.as_deref().map(tls).transpose()?,
            clock: time::interval(TICK),
            accepted: 0,
            connections: BTreeMap::new(),
            followers: Vec::new(),
            waiting: VecDeque::new(),
        };
        for other in options.nodes.iter().filter(|other| **other != address) {
            let link = Link::new(connect(*other).await, None)?;
            server.followers.push((link, 0));
        }
        println!("floor ready");
        let rounds = poll_fn(|cx| match server.round(cx) {
            Ok(()) => Poll::Pending,
            failed => Poll::Ready(failed),
        });
        tokio::task::unconstrained(rounds).await
    })
}

fn tls(path: &Path) -> io::Result<Arc<ServerConfig>> {
    let certificate = CertificateDer::from_pem_file(path).map_err(io::Error::other)?;
    let key = PrivateKeyDer::from_pem_file(path).map_err(io::Error::other)?;
    #[allow(deprecated, reason = "the broker uses this provider")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder =
        ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.map_err(io::Error::other)?.with_no_client_auth();
    let config = builder.with_single_cert(vec![certificate], key);
    config.map(Arc::new).map_err(io::Error::other)
}

async fn connect(address: SocketAddr) -> TcpStream {
    loop {
        match TcpStream::connect(address).await {
            Ok(socket) => return socket,
            Err(_) => time::sleep(RECONNECT_AFTER).await,
        }
    }
}

struct Server {
    node: Node,
    listener: TcpListener,
    tls: Option<Arc<ServerConfig>>,
    clock: Interval,
    accepted: u64,
    connections: BTreeMap<u64, (Link, Session)>,
    /// Each with the number of waiting rounds that it has made durable.
    followers: Vec<(Link, usize)>,
    waiting: VecDeque<Round>,
}

impl Server {
    fn round(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        self.accept(cx)?;
        while self.clock.poll_tick(cx).is_ready() {
            for (_, session) in self.connections.values_mut() {
                session.ticks += 1;
            }
        }
        let has_lost_client = self.receive(cx)?;
        let mut round = mem::take(&mut self.node.round);
        let copy = round.copy.take().map(|frame| frame.finish());
        for (link, _) in &mut self.followers {
            link.send(cx, copy.as_deref().unwrap_or_default());
            link.flush(cx);
        }
        // What earlier rounds have made durable does not wait for this one.
        self.release(cx);
        self.answer_fetches(cx);
        self.node.journal.commit()?;
        if !round.answers.is_empty() {
            self.waiting.push_back(round);
        }
        self.release(cx);
        for (link, session) in self.connections.values_mut() {
            for answer in session.answers.drain(..) {
                link.send(cx, &answer);
            }
        }
        self.answer_fetches(cx);
        if has_lost_client && self.connections.values().all(|(_, it)| it.is_leader) {
            self.node.journal.settle()?;
        }
        Ok(())
    }

    fn accept(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        while let Poll::Ready(accepted) = self.listener.poll_accept(cx) {
            let tls = self.tls.clone().map(ServerConnection::new).transpose();
            let link = Link::new(accepted?.0, tls.map_err(io::Error::other)?)?;
            self.accepted += 1;
            let connection = (link, Session::default());
            self.connections.insert(self.accepted, connection);
        }
        Ok(())
    }

    /// True if a connection has ended.
    fn receive(&mut self, cx: &mut Context<'_>) -> io::Result<bool> {
        for (link, durable) in &mut self.followers {
            let count = |_: &[u8]| {
                *durable += 1;
                Ok(())
            };
            if !link.receive(cx, count)? {
                return Err(io::Error::other("another node has ended"));
            }
        }
        let mut ended = Vec::new();
        for (id, (link, session)) in &mut self.connections {
            if !link.receive(cx, |frame| self.node.handle(*id, session, frame))? {
                ended.push(*id);
            }
        }
        for id in &ended {
            self.connections.remove(id);
        }
        Ok(!ended.is_empty())
    }

    /// Ends the rounds that are durable on all nodes.
    fn release(&mut self, cx: &mut Context<'_>) {
        while self.followers.iter().all(|(_, durable)| *durable > 0)
            && let Some(round) = self.waiting.pop_front()
        {
            self.followers.iter_mut().for_each(|(_, it)| *it -= 1);
            for (id, answer) in round.answers {
                if let Some((link, _)) = self.connections.get_mut(&id) {
                    link.send(cx, &answer);
                }
            }
            for (partition, end) in &round.ends {
                self.node.publish(*partition, *end);
            }
            for (_, session) in self.connections.values_mut() {
                round.ends.iter().for_each(|(it, _)| session.hear(*it));
            }
        }
    }

    /// Also sends all other answers that are due.
    fn answer_fetches(&mut self, cx: &mut Context<'_>) {
        for (link, session) in self.connections.values_mut() {
            self.node
                .answer_fetch(session, |bytes| link.send(cx, bytes));
            link.flush(cx);
        }
    }
}
