"""Runs typical loads on a binary that was built with -Cprofile-generate, and collects the profiles in a directory.

packaging/build.sh calls it. The compiler optimizes code for size if no load runs it, so each new hot path needs a load.
"""

import argparse
import os
import signal
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from vs_kafka.overview.sites import CERTIFICATES, PlainCluster, free_addresses, listeners

from .disk import run
from .node import serve_command
from .process import LIMIT, Failed, Process

TEXT = Path(__file__).resolve().parents[2] / "ARCHITECTURE.md"
SPREAD = "--partitions 24 --keyed --batches-per-request 64 --idempotence --record-size 512 --producers 8"
# Fixed numbers of records keep the weights of the loads, and the disk space, independent of the host.
LOADS = (
    f"{SPREAD} --rate 10000 --records 40000",
    f"{SPREAD} --batch-size 4096 --records 200000",
    "--partitions 6 --batch-size 65536 --batches-per-request 6 --producers 4 --records 100000",
    "--linger-ms 0 --record-size 200 --rate 2000 --records 6000",
    "--acks 1 --batch-size 200 --record-size 100 --in-flight 16 --records 20000",
)
CODECS = ("gzip", "snappy", "lz4", "zstd")


class Training:
    def __init__(self, binary: Path, home: Path) -> None:
        self.binary, self.home, self.topics = binary, home, 0

    @contextmanager
    def brokers(self, *settings: str) -> Iterator[None]:
        """Runs one broker for each text. A process writes its profile only if it exits normally."""
        with ExitStack() as stack:
            nodes = []
            for text in settings:
                home = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=self.home)))
                (config := home / "server.properties").write_text(text)
                nodes.append(node := Process("the broker", home / "log"))
                stack.callback(node.kill)
                cores = min(4, len(os.sched_getaffinity(0)))
                node.launch(serve_command(self.binary, "--config", config, "--data-dir", home / "data", "--cores", cores))
            for node in nodes:
                PlainCluster.await_ready(node)
            yield
            for node in nodes:
                node.send(signal.SIGTERM)
            if any(node.process and node.process.wait(LIMIT) for node in nodes):
                raise Failed("a broker did not stop cleanly")

    def load(self, address: str, options: str, *more: object) -> str:
        """Writes and reads a new topic, and returns its name."""
        self.topics += 1
        topic = f"load-{self.topics}"
        run(self.binary, "bench", "e2e", "--bootstrap-server", address, "--topic", topic, *options.split(), *more)
        return topic

    def single_node(self, settings: str) -> None:
        address, tls_address = free_addresses(2)
        client = self.home / "tls.properties"
        client.write_text(f"security.protocol=SSL\nssl.truststore.location={CERTIFICATES / 'authority.pem'}\n")
        with self.brokers(listeners(address, tls_address) + settings):
            topics = [self.load(address, options) for options in LOADS]
            for options in LOADS[:2]:
                self.load(tls_address, options, "--command-config", client)
            for codec in CODECS:
                self.load(address, f"--compression {codec} --records 5000", "--payload-file", TEXT)
            for topic in topics:
                run(self.binary, "bench", "consume", "--bootstrap-server", address, "--topic", topic)
            run(self.binary, "consume", topics[0], "--server", address, "--group", "readers", "--format", "%o")

    def cluster(self) -> None:
        addresses = free_addresses(6)
        common = f"controller.quorum.bootstrap.servers={','.join(addresses[3:])}\ncontroller.listener.names=CONTROLLER\n"
        with self.brokers(*(f"{common}process.roles=broker,controller\nnode.id={at + 1}\n"
                            f"listeners=PLAINTEXT://{addresses[at]},CONTROLLER://{addresses[at + 3]}\n" for at in range(3))):
            for options in LOADS:
                self.load(addresses[0], options, "--replication-factor", 3)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("profiles", type=Path, help="the directory for the profiles")
    parser.add_argument("--broker", metavar="FILE", type=Path, required=True, help="the instrumented binary")
    parser.add_argument("--directory", metavar="DIR", help="where up to 2 GB of records go [the temporary directory]")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.environ["LLVM_PROFILE_FILE"] = str(options.profiles.resolve() / "%m.profraw")
    with tempfile.TemporaryDirectory(prefix="pgo-", dir=options.directory) as home:
        training = Training(options.broker.resolve(), Path(home))
        for settings in ("", "ringlog.durability=write\nringlog.io=epoll\n"):
            training.single_node(settings)
        training.cluster()
    if not any(options.profiles.glob("*.profraw")):
        raise Failed(f"{options.broker} wrote no profile: build it with -Cprofile-generate")


if __name__ == "__main__":
    main()
