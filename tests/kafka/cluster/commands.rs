//! The commands for daily work, on a cluster whose nodes restart and die.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use super::{Cluster, LIMIT, skips_without_kcat};
use crate::common::broker::ringlog_binary;
use crate::common::client::{Program, feed};
use crate::common::wait_until;

impl Cluster {
    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(ringlog_binary());
        // A busy machine must not pass for a broker that does not answer.
        command
            .args(line.split(' '))
            .args(["--timeout", "30", "-s", &self.bootstrap()]);
        command
    }

    /// The exit code, the output and the notes of a command.
    pub(super) fn try_run(&self, line: &str, input: &str) -> (i32, String, String) {
        let done = feed(self.command(line).stderr(Stdio::piped()), input);
        let [out, notes] =
            [done.stdout, done.stderr].map(|it| String::from_utf8(it).expect("text"));
        (done.status.code().expect("an exit code"), out, notes)
    }

    pub(super) fn run(&self, line: &str) -> String {
        let (code, out, notes) = self.try_run(line, "");
        assert_eq!(code, 0, "{line}: {out}{notes}");
        out
    }

    /// One field of each row.
    pub(super) fn column(&self, line: &str, field: &str) -> Value {
        let rows: Vec<Value> =
            serde_json::from_str(&self.run(&format!("{line} --json"))).expect("JSON");
        rows.iter().map(|it| it[field].clone()).collect()
    }

    /// What `status` finds, apart from the free space of this machine, which no test decides.
    pub(super) fn troubles(&self) -> Vec<String> {
        let status: Value = serde_json::from_str(&self.run("status --json")).expect("JSON");
        let all = status["health"].as_str().expect("a text").split("; ");
        let own = all.filter(|it| *it != "healthy" && !it.starts_with("less than 15% free"));
        own.map(str::to_owned).collect()
    }

    pub(super) fn refusal(&self, line: &str) -> String {
        let (code, out, notes) = self.try_run(line, "");
        assert_eq!(code, 1, "{line}: {out}{notes}");
        out + &notes
    }

    /// Runs each command that needs no more than two of three nodes, on a topic with this name.
    fn run_daily_commands(&self, name: &str) {
        let backup = self.home.path().join(name);
        let backup = backup.display();
        self.run(&format!("topic create {name} -p 3 -r 2 min-isr=1"));
        assert_eq!(
            self.try_run(&format!("produce {name} -K :"), "a:1\nb:2\nabc:3\n")
                .0,
            0
        );
        assert_eq!(
            self.run(&format!("consume {name} --group {name}"))
                .lines()
                .count(),
            3
        );
        for line in [
            "topic".to_owned(),
            "group".to_owned(),
            "txn".to_owned(),
            "quota".to_owned(),
            "cluster".to_owned(),
            "cluster moves".to_owned(),
            "cluster elect t --unclean".to_owned(),
            format!("topic {name}"),
            format!("topic set {name} retention=3d"),
            format!("topic grow {name} 4"),
            format!("group {name}"),
            format!("group {name} --members"),
            format!("group reset {name} --by -1 --yes"),
            format!("quota set --client {name} produce=1GB --yes"),
            format!("consume {name} --last 2"),
            format!("backup {backup} {name}"),
            format!("topic trim {name} --by 1 --yes"),
            format!("restore {backup} --as {name}-again -r 2 --yes"),
            format!("group delete {name} --yes"),
            format!("topic delete {name} --yes"),
        ] {
            self.run(&line);
        }
        assert_eq!(
            self.run(&format!("consume {name}-again")).lines().count(),
            3
        );
        self.run(&format!("topic delete {name}-again --yes"));
    }
}

#[test]
fn commands_outlast_a_rolling_restart_and_a_dead_node() {
    if skips_without_kcat("commands_outlast_a_rolling_restart_and_a_dead_node") {
        return;
    }
    let cluster = Cluster::combined("min.insync.replicas=2\n");
    cluster.script(&["up", "3"]);
    cluster.run("topic create t -p 3 -r 3");
    cluster.run("group reset shop --topic t --to earliest --yes");
    let mut producer = Program(
        cluster
            .command("produce t -K :")
            .stdin(Stdio::piped())
            .spawn()
            .expect("ringlog starts"),
    );
    let mut follower = Program(
        cluster
            .command("consume t --follow -K :")
            .stdout(Stdio::piped())
            .spawn()
            .expect("ringlog starts"),
    );
    let (mut input, output) = (
        producer.0.stdin.take().expect("a pipe"),
        follower.0.stdout.take().expect("a pipe"),
    );
    let is_rolling = AtomicBool::new(true);
    let written = thread::scope(|scope| {
        let restarts = scope.spawn(|| {
            for (how, node) in [("stop", "1"), ("kill", "2"), ("kill", "3"), ("kill", "1")] {
                cluster.script(&[how, node]);
                cluster.script(&["start", node]);
                cluster.run("cluster wait");
            }
        });
        let writes = scope.spawn(|| {
            let lines = (0..).take_while(|_| is_rolling.load(Ordering::Relaxed));
            let written = lines.inspect(|_| thread::sleep(Duration::from_millis(10)));
            written
                .take_while(|it| writeln!(input, "{}:{it}", it % 7).is_ok())
                .count()
        });
        let commands = scope.spawn(|| {
            let rounds = (0..).take_while(|_| is_rolling.load(Ordering::Relaxed));
            rounds.for_each(|round| cluster.run_daily_commands(&format!("round-{round}")));
        });
        let restarted = restarts.join();
        is_rolling.store(false, Ordering::Relaxed);
        restarted
            .and(commands.join())
            .and(writes.join())
            .expect("no thread fails")
    });
    drop(input);
    assert!(producer.0.wait().expect("the command ends").success());
    let expected = Vec::from_iter((0..written).map(|it| format!("{}:{it}", it % 7)));
    let by_key = |mut lines: Vec<String>| {
        lines.sort_by_key(|it| it.as_bytes()[0]);
        lines
    };
    let stored = cluster
        .run("consume t -K :")
        .lines()
        .map(str::to_owned)
        .collect();
    assert_eq!(by_key(stored), by_key(expected.clone()));
    let followed = BufReader::new(output)
        .lines()
        .take(written)
        .map(|it| it.expect("a line"))
        .collect();
    assert_eq!(by_key(followed), by_key(expected));
    drop(follower);

    cluster.run("topic create strict -p 1 -r 3 min-isr=3");
    cluster.script(&["kill", "1"]);
    wait_until("the fence", LIMIT, || {
        cluster
            .refusal("status")
            .contains("1 partitions refuse acks=all")
    });
    cluster.run("topic delete strict --yes");
    wait_until("the deletion", LIMIT, || {
        cluster.try_run("status", "").0 == 0
    });
    cluster.run_daily_commands("without-one");
    assert_eq!(
        cluster.column("cluster", "state"),
        json!(["down", "up", "up"])
    );
    assert_eq!(cluster.column("topic t", "down"), json!([[1], [1], [1]]));
    assert!(cluster.run("status").contains("broker 1 is down"));
    assert!(
        cluster
            .refusal("cluster wait --within 0s")
            .contains("broker 1 is down")
    );

    cluster.script(&["kill", "2"]);
    wait_until("a failure", LIMIT, || {
        cluster
            .refusal("status")
            .contains("no partition leader can be elected")
    });
}

/// Moves replicas between four brokers.
fn rearrange(cluster: &Cluster) {
    cluster.script(&["up", "3"]);
    let (software, versions) = (
        cluster.column("cluster", "software"),
        cluster.column("cluster", "version"),
    );
    assert!(!software.to_string().contains("null"), "{software}");
    assert!(
        versions
            .to_string()
            .matches(env!("CARGO_PKG_VERSION"))
            .count()
            >= 3,
        "{versions}"
    );
    cluster.run("topic create t -p 6 -r 1");
    let lines = String::from_iter((0..600).map(|it| format!("{it}:{it}\n")));
    assert_eq!(cluster.try_run("produce t -K :", &lines).0, 0);
    cluster.script(&["add"]);
    wait_until("the new broker", LIMIT, || {
        cluster.run("cluster").matches(" up ").count() >= 4
            && cluster.run("status --json").contains(r#""brokers":4"#)
    });
    let replicas = || cluster.column("topic t", "replicas");
    let on_four = || replicas().to_string().matches('4').count();
    assert_eq!(cluster.try_run("cluster move t --to 1,2", "").0, 2);
    cluster.run("cluster move t --to 1,2 --yes");
    assert_eq!(
        ["1", "2"].map(|it| replicas().to_string().matches(it).count()),
        [3, 3]
    );
    cluster.run("cluster replicas t 3 --throttle 10MB --parallel 2 --yes");
    assert_eq!(replicas().to_string().matches(char::is_numeric).count(), 18);
    wait_until("no throttle", LIMIT, || {
        cluster.try_run("cluster moves --unthrottle --json", "").1 == "[]\n"
    });
    cluster.run("cluster replicas t 2 --yes");
    cluster.run("cluster move t -p 0 --to 4,3 --yes");
    assert_eq!(replicas()[0], "4,3");
    cluster.script(&["stop", "4"]);
    cluster.script(&["start", "4"]);
    cluster.run("cluster wait");
    cluster.run("cluster elect t --yes");
    wait_until("the preferred leader", LIMIT, || {
        cluster.column("topic t", "leader")[0] == 4
    });

    cluster.run("cluster drain 4 --yes");
    assert_eq!(on_four(), 0);
    wait_until("the cordon", LIMIT, || {
        cluster.run("cluster").contains("cordoned")
    });
    cluster.run("cluster balance --yes");
    assert_eq!(on_four(), 0);
    assert!(
        cluster
            .refusal("cluster remove 4 --yes")
            .contains("stop it first")
    );
    cluster.script(&["stop", "4"]);
    wait_until("the fence", LIMIT, || {
        cluster.try_run("cluster remove 4 --yes", "").0 == 0
    });
    wait_until("the removal", LIMIT, || cluster.troubles().is_empty());
    assert_eq!(cluster.run("consume t").lines().count(), 600);
}

#[test]
fn replicas_and_voters_change_with_ringlogs_controllers() {
    if skips_without_kcat("replicas_and_voters_change_with_ringlogs_controllers") {
        return;
    }
    let cluster = Cluster::combined("");
    rearrange(&cluster);
    let voters = || {
        cluster
            .column("cluster", "quorum")
            .to_string()
            .matches("voter")
            .count()
    };
    let follower = cluster
        .column("cluster", "quorum")
        .as_array()
        .and_then(|it| it.iter().position(|it| it == "voter"));
    let node = 1 + follower.expect("a voter that does not lead") as u16;
    cluster.run(&format!("cluster voter remove {node} --yes"));
    assert_eq!(voters(), 1);
    let add = format!(
        "cluster voter add {node} 127.0.0.1:{} --yes",
        cluster.port + 1000 + node
    );
    wait_until("the new voter", LIMIT, || cluster.try_run(&add, "").0 == 0);
    assert_eq!(voters(), 2);
}

#[test]
fn replicas_change_with_kafkas_controller() {
    if !skips_without_kcat("replicas_change_with_kafkas_controller") {
        rearrange(&Cluster::stopped_under_kafka(""));
    }
}
