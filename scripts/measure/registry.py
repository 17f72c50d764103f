#!/usr/bin/env python3
"""Measures the schema registry: its start, its memory, its requests, and the validation of records.

    scripts/measure/registry.py [--schemas 10000 100000] [--rounds 5] [--ringlog target/release/ringlog]

The topic has schemas of about 1 KB in all three formats, with four versions for each subject. Each record is a batch of its own,
as Confluent's registry writes them. CPU time is that of the whole process, less its idle cost. Each figure is the median of the
rounds, with the lowest and the highest one. The sizes take turns in each round, because the machine's speed drifts. The script
fails if a median misses its bar.
"""

import argparse
import itertools
import json
import os
import random
import re
import socket
import statistics
import struct
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from datetime import datetime
from pathlib import Path
from typing import Any

from lab import Failed, Ringlog, free_port
from vs_kafka.process import cpu_clock, machine_seconds, parse_named

ROOT = Path(__file__).resolve().parents[2]
FORMATS, VERSIONS = ("AVRO", "PROTOBUF", "JSON"), 4
WORDS = ("account", "amount", "channel", "city", "created", "currency", "customer", "device", "invoice", "order", "origin",
         "payment", "region", "status", "tax")
# Each type in the three formats.
TYPES = {"text": ("string", "string", "string"), "count": ("long", "sint64", "integer"), "rate": ("double", "double", "number")}
FIELDS = {"AVRO": 7, "PROTOBUF": 10, "JSON": 8}
LOOK_UPS, REGISTRATIONS, BATCHES, RECORDS_IN_BATCH, IN_FLIGHT = 20_000, 300, 2000, 100, 5
INVALID_RECORD = 87
# The bars hold up to this number of schemas. Besides, no figure may grow faster than that number.
SCHEMAS_WITH_BARS = 100_000
BARS = {"cold start: s from the first read": 2, "warm start: s from the first read": 2, "memory: MiB in all, at the peak": 200,
        "look-up by id, 1 connection: CPU µs": 50, "look-up by id, 16 connections: CPU µs": 50}

Figures = defaultdict[str, list[float]]


def compact(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


def fields_of(subject: int, version: int) -> list[tuple[str, str, str]]:
    """Names, types and descriptions. Each version adds an optional field."""
    chance = random.Random(subject)
    return [(f"{'_'.join(chance.sample(WORDS, 2))}_{at}", chance.choice(list(TYPES)), f"The {' '.join(chance.sample(WORDS, 6))}.")
            for at in range(1, FIELDS[FORMATS[subject % 3]] + version)]


def schema_of(subject: int, version: int) -> dict[str, str]:
    kind, fields, name = FORMATS[subject % 3], fields_of(subject, version), f"Event{subject}"
    if kind == "AVRO":
        members = [{"name": it, "type": ["null", TYPES[type][0]], "doc": doc, "default": None} for it, type, doc in fields]
        return {"schema": compact({"type": "record", "name": name, "namespace": "com.example.shop", "fields": members})}
    if kind == "PROTOBUF":
        lines = "".join(f"  // {doc}\n  {TYPES[type][1]} {it} = {at};\n" for at, (it, type, doc) in enumerate(fields, 1))
        return {"schemaType": kind, "schema": f'syntax = "proto3";\npackage com.example.shop;\n\nmessage {name} {{\n{lines}}}\n'}
    properties = {it: {"type": TYPES[type][2], "description": doc} for it, type, doc in fields}
    return {"schemaType": kind, "schema": compact({"$schema": "http://json-schema.org/draft-07/schema#", "title": name,
                                                   "type": "object", "properties": properties, "additionalProperties": False})}


def varint(number: int) -> bytes:
    """With zigzag, as in Kafka, Avro and Protobuf's sint64."""
    rest, out = number << 1 ^ number >> 63, bytearray()
    while rest > 127:
        out.append(rest & 127 | 128)
        rest >>= 7
    return bytes([*out, rest])


def value_of(subject: int, chance: random.Random) -> bytes:
    """A record with all fields of the subject's last version."""
    kind, fields = FORMATS[subject % 3], fields_of(subject, VERSIONS)
    out = struct.pack(">bi", 0, (subject + 1) * VERSIONS) + (b"\0" if kind == "PROTOBUF" else b"")
    members = {}
    for at, (name, type, _) in enumerate(fields, 1):
        text, count, rate = "-".join(chance.sample(WORDS, 3)), chance.randrange(1 << 40), chance.random()
        members[name] = {"text": text, "count": count, "rate": rate}[type]
        length = varint(len(text)) if kind == "AVRO" else bytes([len(text)])
        encodings = {"text": (2, length + text.encode()), "count": (0, varint(count)), "rate": (1, struct.pack("<d", rate))}
        wire_type, data = encodings[type]
        out += (varint(1) if kind == "AVRO" else bytes([at << 3 | wire_type])) + data
    return out[:5] + compact(members).encode() if kind == "JSON" else out


def crc_table() -> list[int]:
    table = list(range(256))
    for _ in range(8):
        table = [it >> 1 ^ (0x82F63B78 if it & 1 else 0) for it in table]
    return table


def produce_request(topic: str, records: Sequence[tuple[bytes, bytes]], table: Sequence[int] = crc_table()) -> bytes:
    """Version 3 with acks=1, and one batch."""
    now, crc = int(time.time() * 1000), 0xFFFFFFFF
    bodies = (b"\0\0" + varint(at) + varint(len(key)) + key + varint(len(value)) + value + b"\0"
              for at, (key, value) in enumerate(records))
    batch = struct.pack(">hiqqqhii", 0, len(records) - 1, now, now, -1, -1, -1, len(records))
    batch += b"".join(varint(len(it)) + it for it in bodies)
    for byte in batch:
        crc = table[crc & 255 ^ byte] ^ crc >> 8
    batch = struct.pack(">qiibI", 0, len(batch) + 9, -1, 2, crc ^ 0xFFFFFFFF) + batch
    head = struct.pack(f">hhihhhiih{len(topic)}siii", 0, 3, 0, -1, -1, 1, 30_000, 1, len(topic), topic.encode(), 1, 0, len(batch))
    return struct.pack(">i", len(head) + len(batch)) + head + batch


def stored(count: int) -> Iterator[bytes]:
    for at in range(count):
        subject, version = at // VERSIONS, at % VERSIONS + 1
        place = {"subject": f"topic-{subject}-value", "version": version}
        key = {"keytype": "SCHEMA", **place, "magic": 1}
        value = {**place, "id": at + 1, **schema_of(subject, version), "deleted": False}
        yield produce_request("_schemas", [(compact(key).encode(), compact(value).encode())])


class Connection:
    """Python's HTTP client would take more of the machine than the server does."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.answers = self.socket.makefile("rb")

    def close(self) -> None:
        self.answers.close()
        self.socket.close()

    def send(self, method: str, path: str, body: str = "") -> None:
        content = f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n" if body else ""
        self.socket.sendall(f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nUser-Agent: measure-registry\r\n"
                            f"Accept: application/vnd.schemaregistry.v1+json\r\n{content}\r\n{body}".encode())

    def receive(self) -> bytes:
        status, length = self.answers.readline(), 0
        while line := self.answers.readline().strip():
            if line.lower().startswith(b"content-length:"):
                length = int(line[15:])
        body = self.answers.read(length)
        if b" 200 " not in status:
            raise Failed(f"the registry answers {status!r}: {body!r}")
        return body

    def ask(self, method: str, path: str, body: str = "") -> Any:
        self.send(method, path, body)
        return json.loads(self.receive())

    def produce(self, requests: Iterable[bytes], expected: int = 0) -> None:
        requests = iter(requests)
        while window := list(itertools.islice(requests, IN_FLIGHT)):
            self.socket.sendall(b"".join(window))
            for _ in window:
                answer = self.answers.read(int.from_bytes(self.answers.read(4), "big"))
                # Two offsets and the throttle time follow the error.
                if (error := int.from_bytes(answer[-22:-20], "big")) != expected:
                    raise Failed(f"the broker answers a produce with the error {error}, not {expected}")


class Bench:
    def __init__(self, home: str, ringlog: str, schemas: int, rounds: int) -> None:
        self.home, self.ringlog, self.schemas, self.rounds = home, ringlog, schemas, rounds
        self.figures: Figures = defaultdict(list)

    @contextmanager
    def running(self, has_registry: bool) -> Iterator[None]:
        self.port = free_port()
        settings = f"ringlog.registry.listeners=http://127.0.0.1:{self.port}\n" if has_registry else ""
        self.broker, self.started = Ringlog(self.home, self.ringlog, settings=settings), time.time()
        try:
            with ExitStack() as self.open:
                self.broker.start()
                assert self.broker.process
                self.pid = self.broker.process.pid
                if has_registry:
                    # A request would wait for only 10 s, and a slow start must be measured, too.
                    self.broker.wait_until(lambda: "the registry has read its topic" in self.broker.output(), pause=0.002)
                yield
            self.broker.stop()
        finally:
            self.broker.kill()

    def connect(self, port: int) -> Connection:
        connection = Connection(port)
        self.open.callback(connection.close)
        return connection

    def create(self, *words: str) -> None:
        command = [self.ringlog, "topic", "create", *words, "--server", self.broker.address]
        subprocess.run(command, check=True, capture_output=True)

    def mib(self, name: str) -> float:
        return float(parse_named(Path(f"/proc/{self.pid}/status").read_text(), name)) / 1024

    def note_idle_cost(self) -> None:
        time.sleep(0.5)
        cpu, began = cpu_clock(self.pid), time.monotonic()
        time.sleep(1)
        self.idle = (cpu_clock(self.pid) - cpu) / (time.monotonic() - began)

    def cost(self, name: str, count: int, work: Callable[..., object], *arguments: object) -> float:
        """Notes the CPU time for each of `count` steps. Returns the seconds for each."""
        cpu, began = cpu_clock(self.pid), time.monotonic()
        work(*arguments)
        seconds = time.monotonic() - began
        self.figures[f"{name}: CPU µs"].append((cpu_clock(self.pid) - cpu - self.idle * seconds) / count * 1e6)
        return seconds / count

    def fill(self) -> None:
        with self.running(has_registry=False):
            self.create("_schemas", "cleanup.policy=compact")
            self.connect(self.broker.port).produce(stored(self.schemas))
        self.segments = list(Path(self.home).glob("data/_schemas-0/*.log"))
        print(f"{self.schemas} schemas: {sum(it.stat().st_size for it in self.segments) / 1e6:.0f} MB in the topic", flush=True)

    def evict(self) -> None:
        for segment in self.segments:
            with open(segment, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def starts(self) -> Generator[None, None, None]:
        with self.running(has_registry=False):
            time.sleep(0.5)
            without = self.mib("VmRSS")
        for _, kind in itertools.product(range(self.rounds), ("cold", "warm")):
            yield
            if kind == "cold":
                self.evict()
            with self.running(has_registry=True):
                answer = self.connect(self.port).ask("GET", f"/schemas/ids/{self.schemas}")
                answered, cpu = time.time(), cpu_clock(self.pid)
                read = re.search(r"(\S+)Z .*the registry has read its topic.* versions=(\d+) ms=(\d+)", self.broker.output())
                last = schema_of((self.schemas - 1) // VERSIONS, (self.schemas - 1) % VERSIONS + 1)
                if not read or int(read[2]) != self.schemas or answer["schema"] != last["schema"]:
                    raise Failed(f"the registry has not read all schemas:\n{self.broker.output()[-3000:]}")
                began = datetime.fromisoformat(f"{read[1]}+00:00").timestamp() - int(read[3]) / 1000
                self.figures[f"{kind} start: s from the first read"].append(answered - began)
                self.figures[f"{kind} start: s from that of the process"].append(answered - self.started)
                self.figures[f"{kind} start: CPU s"].append(cpu)
                time.sleep(0.5)
                self.figures["memory: MiB more than without the registry"].append(self.mib("VmRSS") - without)
                self.figures["memory: MiB in all"].append(self.mib("VmRSS"))
                self.figures["memory: MiB in all, at the peak"].append(self.mib("VmHWM"))

    def requests(self) -> Generator[None, None, None]:
        def get(connections: Sequence[Connection], paths: Sequence[str]) -> None:
            for first in range(0, len(paths), len(connections)):
                used = list(zip(connections, paths[first:first + len(connections)], strict=False))
                for connection, path in used:
                    connection.send("GET", path)
                for connection, _ in used:
                    connection.receive()

        def register(bodies: dict[int, str], version: int) -> None:
            for subject, body in bodies.items():
                answer = connections[0].ask("POST", f"/subjects/topic-{subject}-value/versions", body)
                if answer["version"] != version:
                    raise Failed(f"a registration should give version {version}: {answer}")

        with self.running(has_registry=True):
            connections, chance = [self.connect(self.port) for _ in range(16)], random.Random(1)
            self.note_idle_cost()
            for _, (count, name) in itertools.product(range(self.rounds), {1: "1 connection", 16: "16 connections"}.items()):
                yield
                paths = [f"/schemas/ids/{chance.randint(1, self.schemas)}" for _ in range(LOOK_UPS)]
                self.cost(f"look-up by id, {name}", LOOK_UPS, get, connections[:count], paths)
                self.cost(f"GET /, {name}", LOOK_UPS, get, connections[:count], ["/"] * LOOK_UPS)
            subjects = chance.sample(range(self.schemas // VERSIONS), min(REGISTRATIONS, self.schemas // VERSIONS))
            for version in range(VERSIONS + 1, VERSIONS + 1 + self.rounds):
                yield
                bodies = {it: compact(schema_of(it, version)) for it in subjects}
                for name in ("new version", "known version"):
                    self.figures[f"{name}: ms"].append(self.cost(name, len(bodies), register, bodies, version) * 1000)

    def validation(self) -> None:
        """The first three subjects have one format each."""
        chance, loads = random.Random(1), {}
        for subject, kind in enumerate(FORMATS):
            values = [value_of(subject, chance) for _ in range(RECORDS_IN_BATCH)]
            title = f"record of {statistics.mean(map(len, values)):.0f} bytes, {kind}"
            loads[f"topic-{subject}"] = title, values

        def measure(topic: str, mode: str) -> None:
            (title, values), kafka = loads[topic], self.connect(self.broker.port)
            # The rule must be in force.
            for value, is_refused in ((b"\0\x7f\0\0\0", mode in ("ID", "STRICT")), (values[0][:-1], mode == "STRICT")):
                kafka.produce([produce_request(topic, [(b"key", value)])], INVALID_RECORD if is_refused else 0)
            request = produce_request(topic, [(b"%08d" % at, it) for at, it in enumerate(values)])
            self.cost(f"{title}, {mode}", BATCHES * RECORDS_IN_BATCH, kafka.produce, [request] * BATCHES)

        for number in range(self.rounds):
            with self.running(has_registry=False):
                for topic in loads if number == 0 else ():
                    self.create(topic)
                self.note_idle_cost()
                for topic in loads:
                    measure(topic, "registry off")
            with self.running(has_registry=True):
                registry = self.connect(self.port)
                self.note_idle_cost()
                for topic in loads:
                    measure(topic, "no validation")
                    for mode in ("ID", "STRICT"):
                        registry.ask("PUT", f"/config/{topic}-value", compact({"validation": mode}))
                        measure(topic, mode)
                    registry.ask("PUT", f"/config/{topic}-value", compact({"validation": "NONE"}))


def report(results: dict[int, Figures]) -> Iterator[str]:
    """Prints the table, and yields the bars that are missed."""
    least, most = min(results), max(results)
    print(f"{'schemas':52}{''.join(f'{it:>28}' for it in results)}   ratio")
    for name in sorted({name for figures in results.values() for name in figures}):
        medians = {size: statistics.median(it[name]) for size, it in results.items() if name in it}
        cells = [f"{medians[size]:.4g} ({min(it[name]):.4g} to {max(it[name]):.4g})" if name in it else ""
                 for size, it in results.items()]
        ratio = medians[most] / medians[least] if len(medians) > 1 else None
        print(f"{name:52}{''.join(f'{it:>28}' for it in cells)}{f'{ratio:8.2f}' if ratio else ''}")
        if ratio and ratio > most / least:
            yield f"missed: {name} grows {ratio:.2f} times, for {most / least:g} times the schemas"
        for size, median in medians.items():
            if size <= SCHEMAS_WITH_BARS and median > BARS.get(name, median):
                yield f"missed: {name} is {median:.3g} with {size} schemas, and the bar is {BARS[name]}"


def main() -> None:
    parts = ["starts", "requests", "validation"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--schemas", type=int, nargs="+", default=[10_000, SCHEMAS_WITH_BARS], help="at least 12 [%(default)s]")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--parts", nargs="+", choices=parts, default=parts, help="validation runs with the first size")
    parser.add_argument("--ringlog", default=str(ROOT / "target/release/ringlog"))
    options = parser.parse_args()
    began, (busy, stolen) = time.monotonic(), machine_seconds()
    with ExitStack() as stack:
        homes = {size: stack.enter_context(tempfile.TemporaryDirectory()) for size in options.schemas}
        benches = [Bench(home, options.ringlog, size, options.rounds) for size, home in homes.items()]
        for bench in benches:
            bench.fill()
        for name, part in (("starts", Bench.starts), ("requests", Bench.requests)):
            turns = [stack.enter_context(closing(part(it))) for it in benches if name in options.parts]
            for _ in itertools.zip_longest(*turns):
                pass
        if "validation" in options.parts:
            benches[0].validation()
    results = {it.schemas: it.figures for it in benches}
    missed, seconds, now = list(report(results)), time.monotonic() - began, machine_seconds()
    others, host = (now[0] - busy - sum(os.times()[:4])) / seconds, (now[1] - stolen) / seconds
    print(f"meanwhile, other work took {others:.2f} of {os.cpu_count()} cores, and the host {host:.2f}")
    if missed:
        raise Failed("\n".join(missed))


if __name__ == "__main__":
    main()
