#!/usr/bin/env python3
"""Causes faults in a broker, and checks that Prometheus fires the rules of `ringlog generate alerts`.

No alert may fire before its fault. The rules are changed only so that they wait seconds instead of minutes. It needs root,
to mount and freeze a small file system and to stop a thread. The three rules about replicas and leaders need a cluster, and are
not fired.
"""

import argparse
import contextlib
import ctypes
import json
import os
import re
import shutil
import socket
import struct
import subprocess
import tempfile
import threading
import time
import urllib.parse
import urllib.request
from pathlib import Path

from lab import Process, free_port, serve_command

ROOT = Path(__file__).resolve().parents[2]
PROMETHEUS = shutil.which("prometheus") or ROOT / ".test-deps/bin/prometheus"
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
WAIT_FOR_THREADS = 0x40000000

CONFIG = """\
global: {{ scrape_interval: 5s, evaluation_interval: 1s }}
rule_files: [rules.yml]
scrape_configs: [{{ job_name: brokers, static_configs: [{{ targets: ["{admin}"] }}] }}]
"""

SETTINGS = """\
ringlog.scrub.interval.ms=10000
log.cleaner.backoff.ms=1000
group.initial.rebalance.delay.ms=0
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
ringlog.transactional.ids.max.bytes=10000
"""


def wait_for(event, look):
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if found := look():
                return found
        time.sleep(0.5)
    raise SystemExit(f"waited two minutes for {event}")


class Trial:
    def __init__(self, binary, home, cleanup):
        self.binary, self.home, self.cleanup = binary, home, cleanup
        self.kafka, admin, self.web = (f"127.0.0.1:{free_port()}" for _ in range(3))
        self.disk = home / "disk"
        self.disk.mkdir()
        subprocess.run("truncate -s 256M image && mkfs.ext4 -q -m 0 image && mount -o loop image disk", shell=True, cwd=home, check=True)
        cleanup.callback(subprocess.run, ["umount", self.disk])
        (home / "server.properties").write_text(SETTINGS)
        self.serve = serve_command(binary, "--config", "server.properties", "--data-dir", self.disk / "data", "--listen", self.kafka, admin=admin)
        self.broker = self.start("ringlog", *self.serve)
        rules = re.sub(r"for: \d+m", "for: 2s", self.ringlog("generate alerts")).replace("lag_seconds > 300", "lag_seconds > 10")
        (home / "rules.yml").write_text(rules)
        (home / "prometheus.yml").write_text(CONFIG.format(admin=admin))
        self.start("prometheus", PROMETHEUS, "--config.file=prometheus.yml", "--storage.tsdb.path=series", f"--web.listen-address={self.web}")
        wait_for("the first scrape", lambda: self.query("ringlog_build_info"))

    def start(self, name, *command):
        process = Process(name, self.home / f"{name}.log")
        self.cleanup.callback(process.kill)
        return process.launch(command, cwd=self.home)

    def restart(self):
        """Returns when Prometheus has seen the new process."""
        self.broker.terminate()
        self.broker.wait()
        started = f'process_start_time_seconds{{job="brokers"}} > {time.time()}'
        self.broker = self.start("ringlog", *self.serve)
        wait_for("the start", lambda: self.query(started))

    def damage(self, partition):
        """Changes a byte in the first batch of a partition."""
        with open(min((self.disk / "data" / partition).glob("*.log")), "r+b") as segment:
            byte = os.pread(segment.fileno(), 1, 70)
            os.pwrite(segment.fileno(), bytes([byte[0] ^ 0xFF]), 70)
            os.fsync(segment.fileno())

    def ringlog(self, line, records=0, check=True):
        done = subprocess.run([self.binary, *line.split()], input=("k:" + "x" * 997 + "\n") * records, capture_output=True, text=True,
                              env={**os.environ, "RINGLOG_SERVER": self.kafka})
        if check and done.returncode:
            raise SystemExit(f"ringlog {line}: {done.stderr}")
        return done.stdout

    def get(self, path):
        with urllib.request.urlopen(f"http://{self.web}/api/v1/{path}", timeout=30) as answer:
            return json.load(answer)["data"]

    def query(self, expression):
        return self.get("query?query=" + urllib.parse.quote(expression))["result"]

    def firing(self):
        alerts = self.get("alerts")["alerts"]
        return {it["labels"]["alertname"]: it["annotations"]["summary"] for it in alerts if it["state"] == "firing"}

    @contextlib.contextmanager
    def fault(self, *alerts):
        """The alerts are silent before the body, and fire after it."""
        if early := self.firing().keys() & set(alerts):
            raise SystemExit(f"{early} fired without a fault")
        yield
        for alert in alerts:
            print(f"fired  {alert}: {wait_for(alert, lambda: self.firing().get(alert))}", flush=True)

    def ends(self, *alerts):
        for alert in alerts:
            wait_for(f"the end of {alert}", lambda: alert not in self.firing())
            print(f"ended  {alert}", flush=True)


def filling_disk(trial):
    with trial.fault("RinglogDiskFillsUp"):
        (trial.disk / "ballast").write_bytes(bytes(50_000_000))
    (trial.disk / "ballast").unlink()


def lag(trial):
    trial.ringlog("topic create orders -p 2")
    trial.ringlog("group reset shop --topic orders --to latest --yes")
    with trial.fault("RinglogGroupLags"):
        trial.ringlog("produce orders", records=500)
    trial.ringlog("group reset shop --topic orders --to latest --yes")
    trial.ends("RinglogGroupLags")


def text(value: bytes) -> bytes:
    return struct.pack(">h", len(value)) + value


def many_ids(trial: Trial) -> None:
    # FindCoordinator in version 1, and InitProducerId in version 0.
    find = struct.pack(">hhi", 10, 1, 0) + text(b"trial") + text(b"any") + b"\1"
    with trial.fault("RinglogLimitNear", "RinglogLimitReached"), socket.create_connection(trial.kafka.split(":"), timeout=60) as producer:
        for number in range(60):
            init = struct.pack(">hhi", 22, 0, 0) + text(b"trial") + text(b"%d" % number) + struct.pack(">i", 1000)
            for request in find, init:
                producer.sendall(struct.pack(">i", len(request)) + request)
                producer.recv(1000)
            time.sleep(0.1)


def rebalances(trial):
    # JoinGroup in version 2, of a new member that never returns.
    join = struct.pack(">hhi", 11, 2, 0) + text(b"trial") + text(b"restless") + struct.pack(">ii", 6000, 1000)
    join += text(b"") + text(b"trial") + struct.pack(">i", 1) + text(b"any") + struct.pack(">i", 0)
    with trial.fault("RinglogGroupRebalancesOften"):
        for _ in range(10):
            with socket.create_connection(trial.kafka.split(":"), timeout=60) as member:
                member.sendall(struct.pack(">i", len(join)) + join)
                member.recv(1000)
            time.sleep(5)


def slow_disk(trial):
    with trial.fault("RinglogProduceSlow"):
        subprocess.run(["fsfreeze", "--freeze", trial.disk], check=True)
        threading.Timer(4, subprocess.run, [["fsfreeze", "--unfreeze", trial.disk]]).start()
        trial.ringlog("produce orders", records=1)


def damaged_records(trial):
    trial.ringlog("topic create damaged segment.bytes=1MiB")
    trial.ringlog("produce damaged -K :", records=3000)
    with trial.fault("RinglogRecordsDamaged"):
        trial.damage("damaged-0")
    with trial.fault("RinglogCannotCompact"):
        trial.ringlog("topic set damaged cleanup=compact")
    trial.ringlog("topic delete damaged --yes")
    trial.ends("RinglogRecordsDamaged", "RinglogCannotCompact")


def full_disk(trial):
    trial.ringlog("topic create large")
    with trial.fault("RinglogDiskNearlyFull", "RinglogDiskFull", "RinglogRequestsFail"):
        with open(trial.disk / "ballast", "w") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(trial.disk).free - 5_000_000)
        # A rate needs two scrapes with different counts.
        for _ in range(3):
            trial.ringlog("produce large --timeout 2", records=20_000, check=False)
            time.sleep(5)
    (trial.disk / "ballast").unlink()
    trial.ends("RinglogDiskNearlyFull", "RinglogDiskFull")


def hanging_disk(trial):
    try:
        with trial.fault("RinglogDiskHangs"):
            subprocess.run(["fsfreeze", "--freeze", trial.disk], check=True)
            trial.ringlog("produce orders --timeout 2", records=1, check=False)
    finally:
        subprocess.run(["fsfreeze", "--unfreeze", trial.disk])
    trial.ends("RinglogDiskHangs")


def hanging_core(trial):
    threads = Path(f"/proc/{trial.broker.pid}/task").iterdir()
    thread = min(int(it.name) for it in threads if re.fullmatch(r"shard-0(-\d+)?\n", (it / "comm").read_text()))
    ptrace = ctypes.CDLL(None).ptrace
    try:
        with trial.fault("RinglogCoreHangs"):
            ptrace(PTRACE_SEIZE, thread, None, None)
            ptrace(PTRACE_INTERRUPT, thread, None, None)
            os.waitpid(thread, WAIT_FOR_THREADS)
    finally:
        ptrace(PTRACE_DETACH, thread, None, None)
    trial.ends("RinglogCoreHangs")


def lost_directory(trial):
    trial.ringlog("topic create lost segment.bytes=1MiB")
    trial.ringlog("produce lost", records=1)
    with trial.fault("RinglogPartitionsOffline"):
        shutil.rmtree(trial.disk / "data" / "lost-0")
        trial.ringlog("produce lost --timeout 2", records=3000, check=False)


def restarts(trial):
    with trial.fault("RinglogRestartsOften"):
        for _ in range(3):
            trial.restart()


def damaged_offsets(trial):
    # The start would notice damage in the newest segment, so the first one is closed.
    trial.ringlog("topic set __consumer_offsets segment.ms=1 min.compaction.lag.ms=1d")
    trial.ringlog("group reset shop --topic orders --to earliest --yes")
    with trial.fault("RinglogGroupsUnavailable"):
        trial.damage("__consumer_offsets-0")
        trial.restart()


def kill(trial):
    with trial.fault("RinglogDown"):
        trial.broker.kill()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ringlog", type=Path, default=ROOT / "target/debug/ringlog")
    binary = parser.parse_args().ringlog.resolve()
    with tempfile.TemporaryDirectory() as home, contextlib.ExitStack() as cleanup:
        trial = Trial(binary, Path(home), cleanup)
        for fault in (filling_disk, lag, many_ids, rebalances, slow_disk, damaged_records, full_disk, hanging_disk, hanging_core,
                      lost_directory, restarts, damaged_offsets, kill):
            fault(trial)


if __name__ == "__main__":
    main()
