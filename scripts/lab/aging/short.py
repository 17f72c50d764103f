"""The short form: closed connections must leave no file descriptor and no armed poll behind.

It uses a single node and judges only counts, so it needs no election and no particular speed.
"""

import time
from pathlib import Path

from ..loopback import HOST, KEYSTORE, free_ports
from ..node import READY, serve_command
from ..process import Failed, Process
from .connections import ENDINGS, ConnectionChurn
from .resources import descriptor_figures

# The connections for each ending, with and without TLS.
CONNECTIONS = 80
# More than all polls of an idle broker, and half of what a leak in only one kind of connection would leave.
TOLERANCE = CONNECTIONS // 2
# The seconds for one step, which allow for idle priority on a busy machine, and the rounds of waiting for the counts to fall.
TIMEOUT, RELEASE_ROUNDS = 900, 30


def run(home: Path, binary: Path) -> list[str]:
    """Returns the failures."""
    (port, tls_port), config, broker = free_ports(2), home / "server.properties", Process("the broker", home / "log")
    config.write_text(f"listeners=PLAINTEXT://{HOST}:{port},SSL://{HOST}:{tls_port}\nlog.dirs={home}/data\n"
                      f"ssl.keystore.location={KEYSTORE}\nconnections.max.idle.ms=3000\nringlog.core.dumps.enable=true\n")
    pid, churn = broker.launch(serve_command(binary, "--config", config, "--cores", 1)).pid, ConnectionChurn()

    def connect(uses_tls: bool, ending: str, count: int) -> None:
        """Repeats the connections that time out."""
        deadline = time.monotonic() + TIMEOUT
        while count:
            count -= churn.run(tls_port if uses_tls else port, uses_tls, ending, min(count, 10))
            broker.check_alive()
            if time.monotonic() > deadline:
                raise Failed(f"the broker did not serve {CONNECTIONS} connections within {TIMEOUT} s")

    try:
        broker.wait_until(lambda: READY.search(broker.output()), seconds=TIMEOUT)
        # The ready line can precede the first polls of the listeners.
        connect(False, ENDINGS[0], 1)
        connect(True, ENDINGS[0], 1)
        before = read_counts(pid)
        for ending in ENDINGS:
            connect(False, ending, CONNECTIONS)
            connect(True, ending, CONNECTIONS)
        # Each round includes a request, so time in which the broker cannot run does not count.
        for _ in range(RELEASE_ROUNDS):
            connect(False, ENDINGS[0], 1)
            time.sleep(1)
            after = read_counts(pid)
            leaks = [name for name in before if after[name] > before[name] + TOLERANCE]
            if not leaks:
                break
    finally:
        broker.kill()
    for name in before:
        print(f"{name}: {before[name]} before and {after[name]} after {2 * len(ENDINGS) * CONNECTIONS} connections")
    return [f"closed connections leave {name} behind" for name in leaks]


def read_counts(pid: int) -> dict[str, float]:
    for _ in range(TIMEOUT):
        figures = descriptor_figures(pid)
        known = {name: value for name, value in figures.items() if value is not None}
        if known == figures:
            return known
        if not known:
            break
        time.sleep(1)
    raise Failed(f"cannot read the broker's file descriptors and polls from /proc/{pid}")
