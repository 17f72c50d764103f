//! A load of offset commits for a single broker. Each client commits one offset at a time, for all groups in turn. The phases
//! on stderr and the result on stdout have the form of `ringlog bench --json`, with a commit as a record.

use std::io::{self, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::num::NonZeroU64;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use super::requests::{FIND_COORDINATOR, OFFSET_COMMIT};
use super::wire::{Frame, Reader};

/// The error codes of a coordinator that is not ready yet.
const NOT_READY: [i16; 3] = [14, 15, 16];
const REPEAT_AFTER: Duration = Duration::from_millis(50);
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The address of the broker.
    #[arg(long, value_name = "IP:PORT")]
    bootstrap_server: SocketAddr,
    /// An existing topic. The offsets are those of its partition 0.
    #[arg(long)]
    topic: String,
    /// The number of connections.
    #[arg(long, default_value_t = 64)]
    clients: usize,
    /// The number of groups.
    #[arg(long, default_value = "10000")]
    groups: NonZeroU64,
    /// The length of the warm-up. It does not count.
    #[arg(long, value_name = "SECONDS", default_value_t = 1)]
    warm_up: u64,
    /// The length of the measurement.
    #[arg(long, value_name = "SECONDS", default_value_t = 10)]
    duration: u64,
}

#[derive(Default)]
struct Progress {
    begun: AtomicU64,
    done: AtomicU64,
    is_over: AtomicBool,
}

pub(crate) fn run(options: Options) -> io::Result<()> {
    let progress = Progress::default();
    let (commits, seconds) = thread::scope(|scope| {
        let start = |_| scope.spawn(|| commit(&options, &progress));
        let clients: Vec<_> = (0..options.clients).map(start).collect();
        thread::sleep(Duration::from_secs(options.warm_up));
        eprintln!("measuring");
        let (before, begin) = (progress.done.load(Relaxed), Instant::now());
        thread::sleep(Duration::from_secs(options.duration));
        let commits = progress.done.load(Relaxed) - before;
        let seconds = begin.elapsed().as_secs_f64();
        eprintln!("measured");
        progress.is_over.store(true, Relaxed);
        let mut ends = clients.into_iter().map(|client| client.join());
        let ended = ends.try_for_each(|end| end.expect("no thread panics"));
        ended.map(|()| (commits, seconds))
    })?;
    let result = serde_json::json!({
        "measured_s": seconds,
        "totals": {"commit": {"records": commits, "bytes": 0}},
        "errors": {},
    });
    println!("{result}");
    Ok(())
}

fn commit(options: &Options, progress: &Progress) -> io::Result<()> {
    let socket = TcpStream::connect(options.bootstrap_server)?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    let mut broker = BufReader::new(socket);
    // This request makes a broker create its topic for offsets.
    let mut request = Frame::request(FIND_COORDINATOR, 0);
    request.text(b"commits");
    call(&mut broker, &request.finish())?;
    while !progress.is_over.load(Relaxed) {
        let offset = progress.begun.fetch_add(1, Relaxed);
        let group = format!("{}-{}", options.topic, offset % options.groups);
        let (no_generation, no_member, no_instance, no_epoch) = (-1, b"", -1, -1);
        let mut request = Frame::request(OFFSET_COMMIT, 7);
        request.text(group.as_bytes()).i32(no_generation);
        request.text(no_member).i16(no_instance);
        request.count(1).text(options.topic.as_bytes());
        request.count(1).i32(0).i64(offset as i64);
        request.i32(no_epoch).text(b"");
        let answer = call(&mut broker, &request.finish())?;
        match Reader(&answer[answer.len() - 2..]).i16() {
            0 => _ = progress.done.fetch_add(1, Relaxed),
            code if NOT_READY.contains(&code) => thread::sleep(REPEAT_AFTER),
            code => return Err(io::Error::other(format!("a commit got the error {code}"))),
        }
    }
    Ok(())
}

fn call(broker: &mut BufReader<TcpStream>, request: &[u8]) -> io::Result<Vec<u8>> {
    broker.get_mut().write_all(request)?;
    let mut len = [0; 4];
    broker.read_exact(&mut len)?;
    let mut answer = vec![0; u32::from_be_bytes(len) as usize];
    broker.read_exact(&mut answer)?;
    Ok(answer)
}
