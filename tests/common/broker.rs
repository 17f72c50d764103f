//! Starts, kills, restarts and stops the broker under test.

use std::io::{BufRead, BufReader, Read};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use super::metrics::Page;
use super::wire::Connection;
use super::{PATIENCE, kafka, proc, wait_for, wait_until};

/// The time limit of a start. Kafka is slow on a busy machine.
const START_LIMIT: Duration = Duration::from_secs(60);

/// The broker under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The binary of this build.
    Ringlog,
    /// Apache Kafka, the oracle.
    Kafka,
}

impl Kind {
    /// The broker that `RINGLOG_TEST_BROKER` selects.
    pub fn under_test() -> Kind {
        match std::env::var("RINGLOG_TEST_BROKER").as_deref() {
            Ok("kafka") => Kind::Kafka,
            Ok("ringlog") | Err(_) => Kind::Ringlog,
            Ok(other) => panic!("RINGLOG_TEST_BROKER is ringlog or kafka, not {other}"),
        }
    }
}

/// The options of a broker's start.
#[derive(Clone, Debug)]
pub struct Options {
    /// The number of Ringlog's shards. Kafka ignores it.
    pub shards: usize,
    /// True if clients see each core as a node.
    pub per_core: bool,
    /// Lines of the configuration file, with Kafka's names.
    pub config: Vec<(String, String)>,
    /// A program that starts Ringlog, with its arguments. Ringlog's command line follows them.
    pub starter: Vec<String>,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            shards: std::env::var("RINGLOG_TEST_SHARDS")
                .map_or(2, |it| it.parse().expect("a number")),
            per_core: false,
            config: Vec::new(),
            starter: Vec::new(),
        }
    }
}

impl Options {
    /// Groups that do not wait 3 s for more members.
    pub fn quick_groups() -> Options {
        Options::default().set("group.initial.rebalance.delay.ms", 0)
    }

    /// Advertises every core as a node. Each needs a port, and [`free_address`] leaves only a few after its own.
    pub fn per_core(mut self) -> Options {
        self.shards = self.shards.min(2);
        self.per_core = true;
        self
    }

    /// Puts all clients and partitions on the same core.
    pub fn one_shard(mut self) -> Options {
        self.shards = 1;
        self
    }

    /// For tests whose figures depend on the number of shards, whatever `RINGLOG_TEST_SHARDS` says.
    pub fn two_shards(mut self) -> Options {
        self.shards = 2;
        self
    }

    /// Turns the authorizer on.
    pub fn with_acls(self) -> Options {
        let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
        self.set("authorizer.class.name", authorizer)
    }

    /// Gives the listener this protocol. It is named PLAINTEXT, because that is the only one of a tested broker.
    pub fn with_protocol(self, protocol: &str) -> Options {
        let map = format!("CONTROLLER:PLAINTEXT,PLAINTEXT:{protocol}");
        self.set("listener.security.protocol.map", map)
    }

    /// Adds a line to the configuration file.
    pub fn set(mut self, name: &str, value: impl ToString) -> Options {
        self.config.push((name.to_owned(), value.to_string()));
        self
    }

    /// Starts Ringlog through another program, which changes its limits. These are sized for at most two shards.
    pub fn started_by(mut self, starter: &[&str]) -> Options {
        self.shards = self.shards.min(2);
        self.starter = starter.iter().map(|word| (*word).to_owned()).collect();
        self
    }
}

/// A running or killed broker with its own directory, which is removed with it.
pub struct Broker {
    kind: Kind,
    options: Options,
    home: tempfile::TempDir,
    address: SocketAddr,
    admin: Option<SocketAddr>,
    ready_line: String,
    child: Option<Child>,
    log: Log,
}

impl Broker {
    /// Starts the broker under test and waits until it is ready.
    pub fn start(options: Options) -> Broker {
        Broker::start_kind(Kind::under_test(), options)
    }

    /// Starts a broker of this kind, regardless of the environment.
    pub fn start_kind(kind: Kind, options: Options) -> Broker {
        let mut broker = Broker::prepare(kind, options);
        broker.launch();
        broker
    }

    /// Starts Ringlog on a directory that Kafka's tool has formatted.
    pub fn start_formatted(options: Options) -> Broker {
        let mut broker = Broker::prepare(Kind::Ringlog, options);
        drop(broker.kafka_command()); // It formats the directory.
        broker.launch();
        broker
    }

    fn prepare(kind: Kind, options: Options) -> Broker {
        Broker {
            kind,
            options,
            home: tempfile::tempdir().expect("a temporary directory"),
            address: free_address(),
            admin: None,
            ready_line: String::new(),
            child: None,
            log: Log::default(),
        }
    }

    /// The command that starts Kafka on the same directory.
    pub fn kafka_command(&self) -> Command {
        kafka::command(self.home.path(), self.address, &self.options)
    }

    /// The address for clients, as `host:port`.
    pub fn bootstrap(&self) -> String {
        self.address.to_string()
    }

    /// The address for clients.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The admin port, which only Ringlog has.
    pub fn admin(&self) -> SocketAddr {
        self.admin.expect("Ringlog has an admin port")
    }

    /// Opens a raw connection.
    pub fn connect(&self) -> Connection {
        Connection::open(self.address)
    }

    /// A command of `ringlog` that uses this broker.
    pub fn command<'a>(&self, words: impl IntoIterator<Item = &'a str>) -> Command {
        let mut command = Command::new(ringlog_binary());
        command.args(words).env("RINGLOG_SERVER", self.bootstrap());
        command
    }

    /// The page at /metrics.
    pub fn metrics(&self) -> Page {
        Page::read(self.admin())
    }

    /// The same as text.
    pub fn page(&self) -> String {
        super::metrics::get(self.admin(), "/metrics")
    }

    /// The sum of a metric over all its labels.
    pub fn metric(&self, name: &str) -> u64 {
        self.metrics().total(name)
    }

    /// Which broker this is.
    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// The line that said the broker is ready.
    pub fn ready_line(&self) -> &str {
        &self.ready_line
    }

    /// The directory that holds the logs.
    pub fn data_dir(&self) -> PathBuf {
        self.home.path().join("data")
    }

    /// The process id of the running broker.
    pub fn pid(&self) -> u32 {
        self.child.as_ref().expect("the broker runs").id()
    }

    /// Everything that the broker has printed so far.
    pub fn log(&self) -> String {
        self.log.text()
    }

    /// Waits for a line of the log that has all these parts.
    pub fn await_log(&self, parts: &[&str]) {
        let is_it = |line: &str| parts.iter().all(|part| line.contains(part));
        wait_until(&format!("{parts:?} in the log"), PATIENCE, || {
            self.log().lines().any(is_it)
        });
    }

    /// Kills the process, as in a crash. Nothing is flushed.
    pub fn kill(&mut self) {
        let mut child = self.child.take().expect("the broker runs");
        child.kill().expect("a process of ours");
        child.wait().expect("a child of ours");
    }

    /// Starts again on the same port and data, after [`Broker::kill`] or [`Broker::terminate`].
    pub fn restart(&mut self) {
        assert!(self.child.is_none(), "the broker still runs");
        self.launch();
    }

    /// A crash, and the next start.
    pub fn kill_and_restart(&mut self) {
        self.kill();
        self.restart();
    }

    /// A clean shutdown, and the next start.
    pub fn stop_and_restart(&mut self) {
        self.terminate("TERM");
        self.restart();
    }

    /// Asks the broker to end with this signal (`TERM`, `INT`) and waits until it has.
    pub fn terminate(&mut self, signal: &str) -> ExitStatus {
        let mut child = self.child.take().expect("the broker runs");
        send_signal(child.id(), signal);
        wait_for("the broker to end", START_LIMIT, || {
            child.try_wait().expect("a child of ours")
        })
    }

    /// Fails if the process has ended by itself.
    pub fn assert_alive(&mut self) {
        let status = self
            .child
            .as_mut()
            .expect("the broker runs")
            .try_wait()
            .expect("a child of ours");
        assert!(
            status.is_none(),
            "the broker ended by itself: {status:?}\n{}",
            self.log.text()
        );
    }

    /// Resident memory in KiB.
    pub fn rss_kib(&self) -> u64 {
        proc::rss_kib(self.pid())
    }

    /// Starts the other broker on the same port and data, after [`Broker::kill`] or [`Broker::terminate`]. Returns its
    /// output until it was ready.
    pub fn restart_as(&mut self, kind: Kind) -> String {
        self.kind = kind;
        self.restart();
        self.log.text_since_start()
    }

    /// Changes the configuration file for the next start.
    pub fn configure(&mut self, name: &str, value: &str) {
        self.options = self.options.clone().set(name, value);
        kafka::configure(self.home.path(), name, value);
    }

    fn launch(&mut self) {
        let mut command = match self.kind {
            Kind::Ringlog => ringlog_command(self.home.path(), self.address, &self.options),
            Kind::Kafka => {
                kafka::await_killed_writer(&self.data_dir());
                self.kafka_command()
            }
        };
        let mut child = spawn_logged(&mut command, &self.log);
        let marker = match self.kind {
            Kind::Ringlog => "ringlog ready ",
            Kind::Kafka => "Kafka Server started",
        };
        self.ready_line = wait_for("the ready line", START_LIMIT, || {
            let ended = child.try_wait().expect("a child of ours");
            let ready = self.log.line_since_start(marker);
            assert!(
                ready.is_some() || ended.is_none(),
                "no start: {ended:?}\n{}",
                self.log.text()
            );
            ready
        });
        self.admin = field(&self.ready_line, "admin=");
        self.child = Some(child);
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
        if std::thread::panicking() {
            eprintln!("--- the broker's log ---\n{}", self.log.text());
        }
    }
}

/// The path of the binary under test; `RINGLOG_TEST_BIN` names another build of it.
pub fn ringlog_binary() -> PathBuf {
    match std::env::var_os("RINGLOG_TEST_BIN") {
        Some(path) => PathBuf::from(path),
        None => PathBuf::from(env!("CARGO_BIN_EXE_ringlog")),
    }
}

/// `ringlog serve` in `home`, with its data in `home/data`.
pub fn ringlog_command(home: &Path, address: SocketAddr, options: &Options) -> Command {
    let mut command = match options.starter.split_first() {
        None => Command::new(ringlog_binary()),
        Some((program, arguments)) => {
            let mut command = Command::new(program);
            command.args(arguments).arg(ringlog_binary());
            command
        }
    };
    command
        .current_dir(home)
        .arg("serve")
        .args(["--listen", &address.to_string()])
        .args(["--admin", "127.0.0.1:0"])
        .args(["--cores", &options.shards.to_string()]);
    if options.shards > 2 {
        command.env("EMULATED_CORES", options.shards.to_string());
        command.env(
            "LD_PRELOAD",
            super::deps::preload_library("scripts/lab/emulated_cores.c", home),
        );
    }
    if options.config.iter().all(|(name, _)| name != "log.dirs") {
        command.arg("--data-dir").arg(home.join("data"));
    }
    if options.per_core {
        command.args(["--advertise", "per-core"]);
    }
    if !options.config.is_empty() {
        let file = home.join("server.properties");
        let lines: Vec<String> = options
            .config
            .iter()
            .map(|(k, v)| format!("{k}={v}"))
            .collect();
        std::fs::write(&file, lines.join("\n")).expect("a writable directory");
        super::metrics::open_metrics(&mut command, &lines.join("\n"));
        command.arg("--config").arg(file);
    }
    command
}

/// A free loopback address. Its port is below the range for outgoing connections. Otherwise, a client that retries
/// while the broker is down could connect to itself, and the broker's port would be in use.
pub fn free_address() -> SocketAddr {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let spread = (std::process::id().wrapping_mul(97) % 20_000) as u16;
    for _ in 0..2_000 {
        let port = 11_000 + (spread + NEXT.fetch_add(1, Ordering::Relaxed) * 7) % 20_000;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        if TcpListener::bind(address).is_ok() {
            return address;
        }
    }
    panic!("no free port between 11000 and 31000");
}

/// Sends a signal by name (`TERM`, `INT`, `STOP`) to one process.
pub fn send_signal(pid: u32, signal: &str) {
    // Small systems have only the shell's `kill`.
    let sent = Command::new("sh")
        .args(["-c", &format!("kill -{signal} {pid}")])
        .status();
    assert!(
        sent.is_ok_and(|status| status.success()),
        "kill -{signal} {pid} failed"
    );
}

/// Reads the value of `name` from a ready line such as `ringlog ready kafka=ADDR admin=ADDR shards=N`.
pub fn field<T: std::str::FromStr>(line: &str, name: &str) -> Option<T> {
    line.split_whitespace()
        .find_map(|word| word.strip_prefix(name))?
        .parse()
        .ok()
}

/// Starts `command` with its output collected in `log`.
pub fn spawn_logged(command: &mut Command, log: &Log) -> Child {
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"));
    log.begin();
    log.collect(child.stdout.take().expect("a pipe"));
    log.collect(child.stderr.take().expect("a pipe"));
    child
}

/// Output of a process and its successors, line by line.
#[derive(Clone, Default)]
pub struct Log(Arc<Mutex<Lines>>);

#[derive(Default)]
struct Lines {
    lines: Vec<String>,
    start: usize,
}

impl Log {
    /// All lines, as one text.
    pub fn text(&self) -> String {
        self.lock().lines.join("\n")
    }

    /// The lines of the process started last, as one text.
    pub fn text_since_start(&self) -> String {
        let log = self.lock();
        log.lines[log.start..].join("\n")
    }

    /// The first line with `marker` in it, of the process started last.
    pub fn line_since_start(&self, marker: &str) -> Option<String> {
        let log = self.lock();
        log.lines[log.start..]
            .iter()
            .find(|line| line.contains(marker))
            .cloned()
    }

    fn lock(&self) -> MutexGuard<'_, Lines> {
        self.0.lock().expect("no panic under the lock")
    }

    fn begin(&self) {
        let mut log = self.lock();
        log.start = log.lines.len();
    }

    fn collect(&self, pipe: impl Read + Send + 'static) {
        let log = self.clone();
        std::thread::spawn(move || {
            for line in BufReader::new(pipe).lines().map_while(Result::ok) {
                log.lock().lines.push(line);
            }
        });
    }
}
