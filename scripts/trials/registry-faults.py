#!/usr/bin/env python3
"""Checks the history of the schema registry on three nodes, while they fail and its topic is compacted.

    scripts/trials/registry-faults.py [--faults N] [--seed N] [--ringlog target/debug/ringlog]

Six clients register and delete through all nodes, and read each confirmed change on another node. They use the same subjects and
schemas, and also their own. Meanwhile nodes are killed, frozen and stopped. At the end, the schema with the highest id is
deleted, compaction removes its records and all tombstones, and all nodes are killed. After their start they must show the same as
before, and give new ids.

Tombstones must outlast a compaction and a whole copy of the topic. Other load on the machine delays compactions by many seconds,
so give a larger --tombstone-ms there.

scripts/trials/registry_history.py has the rules. Each run also plants a defect for each rule into its history, and fails if the
rule misses it. The seed chooses the faults and the requests, but not their timing.
"""

import argparse
import contextlib
import http.client
import itertools
import json
import math
import random
import re
import signal
import subprocess
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any
from urllib.request import urlopen

from lab import HEAL_LIMIT, Failed, Process, free_port, serve_command
from lab.kafka import member_settings
from lab.node import READY
from registry_history import HARD, REGISTER, RULES, SOFT, Change, History, Look, blind_rules

ROOT = Path(__file__).resolve().parents[2]
TOPIC, CLIENTS = "_schemas", 6
# The confirmed registrations through each node before the first fault, and after each one.
PROGRESS = 12
# Shared subjects change after so many requests. A request without an answer weakens the rules for its subject from then on.
ROUND = 40
SETTINGS = """\
ringlog.quorum.enable=true
min.insync.replicas=2
log.roll.ms=300
log.cleaner.backoff.ms=100
log.cleaner.min.cleanable.ratio=0.001
log.segment.delete.delay.ms=100
"""
# The first faults are these in their order. "Leader" is that of the registry's topic.
FAULTS = ("kill leader", "freeze leader", "kill follower", "kill all", "freeze follower", "stop leader", "kill two", "freeze two")


def schema_named(name: str) -> str:
    """All of these are compatible, and the registry prints them as they are."""
    fields = [{"name": name, "type": "long", "default": 0}]
    return json.dumps({"type": "record", "name": "Event", "fields": fields}, separators=(",", ":"))


class Member(Process):
    def __init__(self, home: Path, number: int, ports: Sequence[int], voters: Sequence[str], options: argparse.Namespace) -> None:
        super().__init__(f"node {number}", home / f"{number}.log")
        self.number, self.address, self.port, self.data = number, f"127.0.0.1:{ports[0]}", ports[1], home / f"data-{number}"
        config = home / f"{number}.properties"
        config.write_text("\n".join([
            member_settings("broker", number, self.address, ",".join(voters), str(self.data), voters[number - 1]) + SETTINGS,
            f"ringlog.registry.listeners=http://127.0.0.1:{self.port}",
            f"log.cleaner.delete.retention.ms={options.tombstone_ms}", *options.set, ""]))
        self.command, self.is_away = serve_command(options.ringlog, "--config", config, "--cores", 1), False

    def ask(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        """The status is 0 without an answer, and -1 if the request was not sent."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)) as connection:
            try:
                connection.request(method, path, None if body is None else json.dumps(body), {"Content-Type": "application/json"})
                answer = connection.getresponse()
                return answer.status, json.loads(answer.read())
            except (OSError, http.client.HTTPException) as error:
                return -1 if isinstance(error, ConnectionRefusedError) else 0, None

    def is_current(self) -> bool:
        """Only a node that has read the topic to its end says "not found"."""
        return self.ask("GET", "/subjects/nothing/versions")[0] == 404

    def compactions(self) -> int:
        with urlopen(f"http://{READY.findall(self.output())[0][1]}/metrics", timeout=60) as answer:
            return sum(map(int, re.findall(r"^ringlog_compactions_total\S* (\d+)", answer.read().decode(), re.MULTILINE)))


class Trial:
    def __init__(self, home: Path, options: argparse.Namespace) -> None:
        ports: set[int] = set()
        while len(ports) < 9:
            ports.add(free_port())
        voters = [f"127.0.0.1:{ports.pop()}" for _ in range(3)]
        self.nodes = [Member(home, number, (ports.pop(), ports.pop()), voters, options) for number in (1, 2, 3)]
        self.options, self.history, self.random = options, History(), random.Random(options.seed)
        self.stopping, self.requests = threading.Event(), itertools.count()
        self.workers: list[Future[None]] = []
        self.offsets: set[int] = set()
        self.complaints: list[str] = []
        self.compactions = 0

    def tool(self, *words: object) -> tuple[bool, list[Any]]:
        """Runs a command of Ringlog. Returns whether it has succeeded, and its lines."""
        servers = ",".join(it.address for it in self.nodes if not it.is_away) or self.nodes[0].address
        flags = [] if words[0] == "log" else ["--server", servers, "--timeout", "2"]
        done = subprocess.run([self.options.ringlog, *map(str, words), *flags, "--json"], capture_output=True, check=False)
        return not done.returncode, [json.loads(line) for line in done.stdout.splitlines()]

    def wait_for(self, what: str, is_reached: Callable[[], object]) -> None:
        deadline = time.monotonic() + HEAL_LIMIT
        while not is_reached():
            for node in self.nodes:
                node.check_alive()
            for worker in self.workers:
                if worker.done():
                    worker.result()
            if time.monotonic() > deadline:
                raise Failed(f"waited {HEAL_LIMIT} s in vain for {what}")
            time.sleep(0.05)

    def change(self, node: Member, request: Change, method: str, path: str, body: object = None) -> Change | None:
        """Notes the request unless it is refused. Returns it if it is confirmed."""
        status, answer = node.ask(method, path, body)
        if status == 200:
            request = replace(request, ended=time.monotonic())
            if request.kind == REGISTER:
                request = replace(request, id=answer["id"], versions=(answer["version"],))
            else:
                request = replace(request, versions=tuple(answer) if isinstance(answer, list) else (answer,))
        elif status == -1 or status == 404 and request.kind != REGISTER:
            return None
        elif 0 < status < 500:
            self.complaints.append(f"{request} was refused: {answer}")
            return None
        self.history.changes.append(request)
        return request if request.is_confirmed else None

    def register(self, node: Member, subject: str, name: str) -> Change | None:
        request = Change(REGISTER, node.number, subject, time.monotonic(), schema=schema_named(name))
        return self.change(node, request, "POST", f"/subjects/{subject}/versions", {"schema": request.schema})

    def delete(self, node: Member, kind: str, subject: str, version: int | None = None) -> Change | None:
        request = Change(kind, node.number, subject, time.monotonic(), versions=(version,) if version else None)
        path = f"/subjects/{subject}{f'/versions/{version}' if version else ''}?permanent={json.dumps(kind == HARD)}"
        return self.change(node, request, "DELETE", path)

    def look(self, node: Member, change: Change, by_id: bool) -> None:
        assert change.versions
        began, version = time.monotonic(), change.versions[-1]
        path = f"/schemas/ids/{change.id}" if by_id else f"/subjects/{change.subject}/versions/{version}?deleted=true"
        status, answer = node.ask("GET", path)
        look = Look(node.number, change.subject, version, began, time.monotonic())
        if status == 200 and by_id:
            self.history.claims.append((change.id, answer["schema"]))
        elif status == 404 and by_id:
            self.history.misses.append((change, look))
        elif status in (200, 404):
            self.history.looks.append(filled(look, answer if status == 200 else None))

    def work(self, client: int) -> None:
        chance = random.Random(f"{self.options.seed}-{client}")

        def choose(but: Member | None = None) -> Member:
            # A frozen node holds its clients, so only few go there.
            others = [it for it in self.nodes if it is not but]
            return chance.choice([it for it in others if not it.is_away or chance.random() < 0.02] or others)

        def verify(change: Change | None) -> Change | None:
            if change:
                other = choose(but=self.nodes[change.node - 1])
                for by_id in chance.sample([False, True], 2) if change.id else [False]:
                    self.look(other, change, by_id)
            return change

        for step in itertools.count():
            if self.stopping.wait(chance.uniform(0, 0.02)):
                return
            turn, own = next(self.requests) // ROUND, f"own_{client}_{step}"
            subject = chance.choice([f"kept-{turn}", f"contested-{turn}", f"own-{client}-{step // 10}"])
            done = verify(self.register(choose(), subject, chance.choice([own, f"shared_{turn}_{chance.randrange(3)}"])))
            if done and done.versions and not subject.startswith("kept") and chance.random() < 0.5:
                version = chance.choice([None, done.versions[0], chance.randint(1, done.versions[0])])
                for kind in (SOFT, HARD)[:chance.choice([1, 2, 2])]:
                    verify(self.delete(choose(), kind, subject, version))

    def follow(self) -> None:
        """Reads the topic's records before compaction removes them."""
        while not self.stopping.wait(0.25):
            records = self.tool("consume", TOPIC, "--from", max(self.offsets, default=0))[1]
            self.offsets.update(it["offset"] for it in records)
            self.history.claims.extend(claims(records))

    def partition(self) -> dict[str, Any]:
        found: list[Any] = []

        def describe() -> bool:
            has_worked, found[:] = self.tool("topic", "describe", TOPIC)
            return has_worked and found[0][0]["leader"] in (1, 2, 3)

        self.wait_for(f"a leader of {TOPIC}", describe)
        return dict(found[0][0])

    def start(self, nodes: Sequence[Member]) -> None:
        for node in nodes:
            node.launch(node.command)
        self.wait_for("the start of all nodes", lambda: all(READY.search(it.output()) for it in nodes))

    def heal(self) -> None:
        for node in self.nodes:
            node.is_away = False
        self.wait_for("all replicas and voters", lambda: self.tool("cluster", "wait", "--within", "2s")[0])
        self.wait_for("the registry on all nodes", lambda: all(it.is_current() for it in self.nodes))

    def wait_for_progress(self) -> None:
        first = len(self.history.changes)

        def has_progress() -> bool:
            done = [it for it in self.history.changes[first:] if it.is_confirmed]
            counts = Counter(it.node for it in done if it.kind == REGISTER)
            return all(counts[it.number] >= PROGRESS for it in self.nodes) and any(it.kind == HARD for it in done)

        self.wait_for("changes through all nodes", has_progress)

    def inject(self, fault: str, seconds: float) -> None:
        (action, whom), leader = fault.split(), self.nodes[self.partition()["leader"] - 1]
        other = self.random.choice([it for it in self.nodes if it is not leader])
        victims = {"leader": [leader], "follower": [other], "two": [leader, other], "all": self.nodes}[whom]
        if action != "freeze":
            self.compactions += sum(it.compactions() for it in victims)
        began = time.monotonic()
        print(f"{time.strftime('%H:%M:%S')} ({began:.1f}) {fault}: {[it.number for it in victims]}, {seconds:.1f} s", flush=True)
        for node in victims:
            if action == "freeze":
                node.freeze()
            else:
                node.stop(signal.SIGKILL if action == "kill" else signal.SIGTERM)
            node.is_away = True
        time.sleep(seconds)
        if action == "freeze":
            # These requests wait for the nodes, which serve them before they hear of any election.
            newest = max(self.history.confirmed(REGISTER), key=lambda it: it.id)
            with ThreadPoolExecutor() as pool:
                looks = [pool.submit(self.look, node, newest, True) for node in victims]
                time.sleep(0.05)
                for node in victims:
                    node.send(signal.SIGCONT)
            for look in looks:
                look.result()
        else:
            self.start(victims)
        self.heal()
        self.history.faults.append((began, time.monotonic()))

    def disturb(self) -> None:
        self.start(self.nodes)
        self.heal()
        with ThreadPoolExecutor(CLIENTS + 1) as pool:
            try:
                # The first requests race to create the topic.
                self.workers = [pool.submit(self.work, client) for client in range(CLIENTS)]
                self.wait_for(f"the topic {TOPIC}", lambda: self.history.confirmed(REGISTER))
                self.workers.append(pool.submit(self.follow))
                self.wait_for_progress()
                for number in range(self.options.faults):
                    fault = FAULTS[number] if number < len(FAULTS) else self.random.choice(FAULTS)
                    # The controllers replace a silent leader after 2 s.
                    self.inject(fault, self.random.uniform(0, 6) if number >= 3 else 3 if "freeze" in fault else 0.5)
                    self.wait_for_progress()
                self.wait_for("a compaction under load", lambda: self.compactions or any(it.compactions() for it in self.nodes))
            except BaseException:
                # Otherwise the clients would wait for frozen nodes.
                self.kill_nodes()
                raise
            finally:
                self.stopping.set()
        for worker in self.workers:
            worker.result()

    def survey(self) -> list[Any]:
        """Notes each version that has ever existed, as each node shows it now. Returns the list on which all nodes must agree."""
        lists = []
        for node in self.nodes:
            self.wait_for(f"the registry on {node.name}", node.is_current)
            began = time.monotonic()
            status, listed = node.ask("GET", "/schemas?deleted=true&limit=1000000")
            if status != 200:
                raise Failed(f"{node.name} does not list its schemas: {status} {listed}")
            shown, ended = {(it["subject"], it["version"]): it for it in listed}, time.monotonic()
            known = {(it.subject, version) for it in self.history.changes for version in it.versions or ()}
            for subject, version in known | shown.keys():
                look = Look(node.number, subject, version, began, ended)
                self.history.looks.append(filled(look, shown.get((subject, version))))
            live = [(it["subject"], it["schema"]) for it in listed if not it["deleted"]]
            if len(shown) < len(listed) or len(set(live)) < len(live):
                self.complaints.append(f"{node.name} has a version twice, or a schema twice in a subject")
            if len({it["id"] for it in listed}) > len({it["schema"] for it in listed}):
                self.complaints.append(f"{node.name} has a schema with two ids")
            lists.append({(*place, it["id"], it["deleted"]) for place, it in shown.items()})
        if differences := set.union(*lists) - set.intersection(*lists):
            self.complaints.append(f"the nodes disagree on {len(differences)} versions, such as {sorted(differences)[:5]}")
        return sorted(lists[0])

    def is_compacted(self, highest_id: int) -> bool:
        """True if no replica has a tombstone, or a record with this id."""
        # Only a new record closes a segment.
        time.sleep(0.3)
        self.nodes[0].ask("PUT", "/config/filler", {"compatibility": ("NONE", "FULL")[next(self.requests) % 2]})
        for node in self.nodes:
            has_worked, lines = self.tool("log", "dump", "--records", node.data / f"{TOPIC}-0")
            records = [record for line in lines for record in line.get("records") or ()]
            self.history.claims.extend(found := set(claims(records)))
            if not has_worked or any(it["value"] is None for it in records) or any(id == highest_id for id, _ in found):
                return False
        return True

    def restart(self) -> None:
        last = self.register(self.nodes[0], "last", "last")
        if not (last and self.delete(self.nodes[1], SOFT, "last") and self.delete(self.nodes[2], HARD, "last")):
            raise Failed("a healthy cluster has not confirmed a change")
        before = self.survey()
        self.wait_for("the removal of all tombstones", lambda: self.is_compacted(last.id))
        self.inject("kill all", 0)
        if differences := set(before) ^ set(self.survey()):
            self.complaints.append(f"the restart has changed {len(differences)} versions, such as {sorted(differences)[:5]}")
        for node in self.nodes:
            new = self.register(node, "new", f"new_{node.number}")
            if not new or new.id <= last.id:
                self.complaints.append(f"the highest id was {last.id}, but after the restart {node.name} answers {new}")
        self.survey()

    def judge(self) -> Iterator[str]:
        """Prints what has happened, and yields the complaints."""
        history, kinds = self.history, (REGISTER, SOFT, HARD)
        counts, open_ = [len(history.confirmed(it)) for it in kinds], sum(it.ended == math.inf for it in history.changes)
        troubled = sum(not history.is_calm(it) for it in history.changes if it.is_confirmed)
        print("confirmed: {} registrations, {} soft and {} hard deletions".format(*counts), f"({troubled} during faults);",
              f"{open_} changes without a confirmation; {len(history.looks)} looks; {self.compactions} compactions;",
              f"{len(self.offsets)} of {max(self.offsets, default=-1) + 1} records read under load")
        if not (self.offsets and troubled and self.compactions):
            yield "too little has happened: the trial needs records, compactions, and changes during faults"
        yield from self.complaints[:10]
        for rule in RULES:
            if found := list(rule(history)):
                yield "\n  ".join([f"{len(found)} times broken: {rule.__doc__}", *found[:3]])
        yield from (f"the planted defect was not found: {rule.__doc__}" for rule in blind_rules(history))

    def kill_nodes(self) -> None:
        for node in self.nodes:
            node.kill()


def filled(look: Look, shown: dict[str, Any] | None) -> Look:
    return replace(look, id=shown["id"], schema=shown["schema"], is_deleted=shown["deleted"]) if shown else look


def claims(records: Sequence[Any]) -> list[tuple[int, str]]:
    values = [json.loads(it["value"]) for it in records if it["value"] and json.loads(it["key"])["keytype"] == "SCHEMA"]
    return [(it["id"], it["schema"]) for it in values]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--faults", type=int, default=24, help="[%(default)s]")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 31))
    parser.add_argument("--tombstone-ms", type=int, default=5000, help="delete.retention.ms of the topic [%(default)s]")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="a setting of the nodes")
    parser.add_argument("--ringlog", default=str(ROOT / "target/debug/ringlog"))
    parser.add_argument("--home", type=Path, help="keep data and logs in this new directory")
    options = parser.parse_args()
    print(f"seed {options.seed}", flush=True)
    with tempfile.TemporaryDirectory() as home:
        if options.home:
            options.home.mkdir(parents=True)
        trial = Trial(options.home or Path(home), options)
        try:
            trial.disturb()
            trial.restart()
        finally:
            trial.kill_nodes()
    if complaints := list(trial.judge()):
        raise Failed("\n".join(complaints))
    print("all rules hold")


if __name__ == "__main__":
    main()
