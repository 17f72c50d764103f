#!/usr/bin/env python3
"""Measures what protection costs. It takes about three minutes, and needs a quiet machine.

    scripts/measure/security.py [tls] [floods] [acls] [--ringlog target/release/ringlog]

tls      the broker's CPU time for each GB that librdkafka produces and consumes, with and without TLS, beside Kafka's
floods   the p99 of a producer, while strangers flood the listener with TLS; and the time of an honest handshake meanwhile.
         The flood itself uses this machine, too. So the comparison is with a flood that goes to another process.
acls     the share of the checks in the broker's CPU time for small produce requests, with 1,000 ACLs

It needs openssl, perf, and the clients and the jars that scripts/test.sh --all installs: run it with .test-deps/python/bin/python.
"""

import argparse
import collections
import contextlib
import multiprocessing
import os
import random
import resource
import signal
import socket
import ssl
import statistics
import subprocess
import tempfile
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from lab import Node, free_port
from lab.clients import CLIENT_LIMIT, ROOT, bench, quick

RECORD_BYTES = 16_000
# The connections that a flood keeps open, and the time between its turns.
FLOOD_OPEN, FLOOD_TURN = 3000, 0.02


class Broker(Node):
    """A node with a second listener for TLS. Its certificate has an RSA key, as most have, which is slow to sign with."""

    jvm = ("-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20")

    def __init__(self, home, options):
        super().__init__(home, options.ringlog, [ROOT / ".test-deps/kafka-4.4.0"])
        self.tls_port, self.authority, key = free_port(), self.home / "certificate.pem", self.home / "key.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=broker", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", self.authority], check=True, capture_output=True)
        key.write_text(key.read_text() + self.authority.read_text())
        settings = self.config.read_text().replace("\nlisteners=", f"\nlisteners=SSL://127.0.0.1:{self.tls_port},")
        protocols = "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL"
        self.config.write_text(f"{settings}{protocols}\nssl.keystore.type=PEM\nssl.keystore.location={key}\n")

    def client(self, protocol, **settings):
        if protocol == "plaintext":
            return quick(self.address, **settings)
        return quick(f"127.0.0.1:{self.tls_port}", security_protocol="ssl", ssl_ca_location=str(self.authority), **settings)

    def cpu_seconds(self, work):
        clock = (~self.process.pid << 3) | 2  # As clock_getcpuclockid(3).
        before = time.clock_gettime(clock)
        work()
        return time.clock_gettime(clock) - before


@contextlib.contextmanager
def running(kind, options, prepare=lambda broker: None):
    with tempfile.TemporaryDirectory() as home:
        broker = Broker(home, options)
        prepare(broker)
        try:
            broker.start(kind)
            yield broker
        finally:
            broker.end("killed")


def produce(settings, topic, records):
    failures = []
    settings = {**settings, "acks": 1, "linger.ms": 5, "queue.buffering.max.kbytes": 64_000}
    producer = Producer({**settings, "delivery.report.only.error": True, "on_delivery": lambda error, _: failures.append(error)})
    value = os.urandom(RECORD_BYTES)
    while records:
        try:
            producer.produce(topic, value)
            records -= 1
        except BufferError:
            producer.poll(0.005)
    if producer.flush(CLIENT_LIMIT) or failures:
        raise SystemExit(f"the producer has failed: {failures[:1]}")


def consume(settings, topic, records):
    consumer = Consumer({**settings, "group.id": "none", "enable.auto.commit": False, "fetch.queue.backoff.ms": 5})
    consumer.assign([TopicPartition(topic, 0, 0)])
    while records:
        taken = consumer.consume(min(records, 1000), CLIENT_LIMIT)
        if not taken or any(record.error() for record in taken):
            raise SystemExit(f"the consumer has failed, {records} records before the end")
        records -= len(taken)
    consumer.close()


def tls(options):
    records = int(options.gigabytes * 1e9 / RECORD_BYTES)
    for kind in options.brokers:
        with running(kind, options) as broker:
            admin = AdminClient(broker.client("plaintext"))
            # The first pass lets the JVM compile.
            for topic, protocol in (("warm", "plaintext"), ("warmer", "TLS"), ("plaintext", "plaintext"), ("TLS", "TLS")):
                admin.create_topics([NewTopic(topic, 1, 1)])[topic].result()
                cost = [broker.cpu_seconds(lambda: work(broker.client(protocol), topic, records)) / options.gigabytes
                        for work in (produce, consume)]
                admin.delete_topics([topic])[topic].result()
                if topic == protocol:
                    print(f"{kind}, {protocol}: {cost[0]:.2f} CPU seconds per GB produced, {cost[1]:.2f} per GB consumed", flush=True)


def client_hello():
    sent = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), sent, server_hostname="broker").do_handshake()
    return sent.read()


def flood(kind, port, rate, opened):
    """Opens connections from another address. They send nothing, a byte each second, or a whole ClientHello."""
    os.nice(19)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    hello, held, begun = client_hello(), collections.deque(), time.monotonic()
    while True:
        due = int((time.monotonic() - begun) * rate) - opened.value
        for _ in range(due):
            with contextlib.suppress(OSError):
                connection = socket.create_connection(("127.0.0.1", port), 1, ("127.0.0.2", 0))
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")  # It leaves no port in use.
                held.append([connection, connection.send(hello) if kind == "unfinished" else 0])
            opened.value += 1
        for entry in random.sample(held, len(held) // 50) if kind == "slow" else ():
            with contextlib.suppress(OSError):
                entry[1] += entry[0].send(hello[entry[1]:entry[1] + 1])
        while len(held) > FLOOD_OPEN:
            held.popleft()[0].close()
        time.sleep(FLOOD_TURN)


def swallow(listener):
    """Takes a flood in place of the broker."""
    os.nice(19)
    held = collections.deque(maxlen=500)
    while True:
        held.append(listener.accept()[0])


def handshake_ms(broker):
    context, begun = ssl.create_default_context(cafile=broker.authority), time.monotonic()
    with context.wrap_socket(socket.create_connection(("127.0.0.1", broker.tls_port), 20), server_hostname="127.0.0.1"):
        return (time.monotonic() - begun) * 1000


def steady(broker, options, **more):
    load = {"topic": "steady", "partitions": 2, "acks": 1, "rate": options.rate, "warm_up": 1, "duration": options.seconds}
    return bench(broker.ringlog, broker.address, "produce", **load, **more)["produce"]


def under_flood(broker, options, kind, other_port):
    """The p99 of a producer, the time of a handshake, and the flood's connections per second."""
    opened, rate = multiprocessing.Value("q", 0), options.connections * (kind != "no")
    port = other_port if kind == "diverted" else broker.tls_port
    flooding, begun = multiprocessing.Process(target=flood, args=(kind, port, rate, opened)), time.monotonic()
    flooding.start()
    try:
        p99 = steady(broker, options, linger_ms=0.5)["latency_ms"]["p99"]
        return p99, handshake_ms(broker), opened.value / (time.monotonic() - begun)
    finally:
        flooding.kill()
        flooding.join()


def floods(options):
    kinds, other = ("diverted", "no", "silent", "slow", "unfinished"), socket.create_server(("127.0.0.1", 0), backlog=4096)
    multiprocessing.Process(target=swallow, args=(other,), daemon=True).start()
    with running("ringlog", options) as broker:
        steady(broker, options)  # Creates the topic.
        rounds = [[under_flood(broker, options, kind, other.getsockname()[1]) for kind in kinds] for _ in range(options.rounds)]
    medians = [[statistics.median(figures) for figures in zip(*results)] for results in zip(*rounds)]
    for at, (kind, (p99, handshake, rate)) in enumerate(zip(kinds, medians)):
        print(f"{kind} handshakes, {rate:.0f} per second: p99 {p99:.2f} ms, {p99 / medians[0][0]:.2f} times "
              f"(rounds: {', '.join(f'{results[at][0]:.2f}' for results in rounds)}); an honest handshake takes {handshake:.0f} ms", flush=True)


def add_acls(broker):
    broker.config.write_text(broker.config.read_text() + "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n")
    topics = ",".join(["stead*", *(f"s{number}{'*' * (number % 2)}" for number in range(999))])
    subprocess.run([broker.ringlog, "user", "add", "ANONYMOUS", "--config", broker.config, "--can-manage", topics], check=True, capture_output=True)


def acls(options):
    # Two brokers' CPU times differ by far more than the checks cost. So this counts samples within one.
    with running("ringlog", options, add_acls) as broker:
        samples = broker.home / "perf.data"
        perf = subprocess.Popen(["perf", "record", "-q", "-e", "cpu-clock", "-o", samples, "-p", str(broker.process.pid)])
        for _ in range(options.rounds):
            steady(broker, options, linger_ms=0)
        perf.send_signal(signal.SIGINT)
        perf.wait()
        places = subprocess.run(["perf", "script", "-F", "ip,sym", "-i", samples], capture_output=True, text=True, check=True).stdout.splitlines()
    checks = sum("ringlog::access::" in place or "Peer::access" in place for place in places)
    print(f"ACLs: {checks} of {len(places)} samples, {checks / len(places):.1%}", flush=True)


def main():
    parts = {"tls": tls, "floods": floods, "acls": acls}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", default=list(parts))
    parser.add_argument("--ringlog", default=str(ROOT / "target/release/ringlog"))
    parser.add_argument("--brokers", nargs="+", default=["ringlog", "kafka"], help="for tls")
    parser.add_argument("--gigabytes", type=float, default=1.0)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--rate", type=int, default=20_000, help="records per second [%(default)s]")
    parser.add_argument("--connections", type=int, default=1000, help="new connections per second in a flood [%(default)s]")
    options = parser.parse_args()
    for part in options.parts:
        parts[part](options)


if __name__ == "__main__":
    main()
