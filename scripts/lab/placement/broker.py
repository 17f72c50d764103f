"""A broker with a chosen number of shards, and loads for it."""

import argparse
import http.client
import re
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path

from vs_kafka.overview.shards import Shards

from ..disk import run
from ..node import Ringlog
from ..process import LIMIT, Process

# A light load gathers in steps of ten seconds.
GATHER_SECONDS_MAX = 180


def add_options(parser: argparse.ArgumentParser, shards: int) -> None:
    parser.add_argument("--broker", metavar="FILE", type=Path, default="target/release/ringlog", help="the binary [%(default)s]")
    parser.add_argument("--shards", metavar="N", type=int, choices=range(4, 129), default=shards,
                        help="the number of shards; missing cores are emulated [%(default)s]")
    parser.add_argument("--set", metavar="NAME=VALUE", action="append", default=[], help="another setting of the broker")
    parser.add_argument("--directory", metavar="DIR", help="where the data goes [the temporary directory]")


class AdaptiveBroker(Ringlog):
    def __init__(self, home: Path, binary: Path, shards: int, settings: Sequence[str], *flags: str) -> None:
        self.binary, self.shards = binary.resolve(), shards
        chosen = Shards(shards, "adaptive")
        super().__init__(str(home), chosen.program(self.binary, home), "--cores", str(shards), *flags,
                         settings=chosen.settings + "".join(f"{line}\n" for line in settings))

    def topic(self, *words: object) -> None:
        run(self.binary, "topic", *words, "--server", self.address, "--timeout", LIMIT)

    def metric(self, name: str) -> list[int]:
        """The value of each shard."""
        with closing(http.client.HTTPConnection(self.admin.removeprefix("http://"), timeout=LIMIT)) as connection:
            connection.request("GET", "/metrics")
            page = connection.getresponse().read().decode()
        values = dict(re.findall(rf'\n{name}{{shard="(\d+)"}} (\d+)', page))
        return [int(values[str(shard)]) for shard in range(self.shards)]

    @contextmanager
    def load(self, log: Path, *options: object) -> Iterator[Process]:
        """`ringlog bench produce`, with its result on a pipe."""
        bench = Process("ringlog bench", log)
        command = [self.binary, "bench", "produce", "--bootstrap-server", self.address, "--json", "--warm-up", 0, *options]
        with bench.launch(command, stdout=subprocess.PIPE):
            try:
                yield bench
            finally:
                bench.kill()
