"""Request latency and restart time, as ratios to a control cluster that gets no load.

The speed of a shared host drifts by more than the trial's tolerance. The two clusters take turns, so the drift affects both.
"""

import contextlib
import functools
import statistics
import time
from collections.abc import Callable, Sequence

from ..loopback import LoopbackNode
from . import wire
from .client import Client
from .resources import Figures

# Times with this suffix are reported, but only their ratio is judged.
MILLISECONDS = ", ms"
TOPIC = "retained"


def compare(name: str, aged_ms: float | None, control_ms: float | None) -> Figures:
    return {f"{name}{MILLISECONDS}": aged_ms, f"{name} of the control{MILLISECONDS}": control_ms,
            f"{name}, ratio to the control": aged_ms / control_ms if aged_ms and control_ms else None}


def medians_ms(actions: Sequence[Callable[[], object]], repeats: int) -> list[float | None]:
    """Alternates between the actions. Counts only the calls that return a true value."""
    times: list[list[float]] = [[] for _ in actions]
    for _ in range(repeats):
        for action, values in zip(actions, times, strict=True):
            begun = time.perf_counter()
            with contextlib.suppress(OSError):
                if action():
                    values.append(1000 * (time.perf_counter() - begun))
    return [statistics.median(values) if values else None for values in times]


def metadata_call(client: Client) -> Callable[[], bytes]:
    return functools.partial(client.call, wire.metadata([TOPIC]))


def produce_call(client: Client) -> Callable[[], object]:
    """Uses a partition that prefers node 1, which never restarts."""
    partitions = wire.parse_metadata(metadata_call(client)())
    partition = min(key for key, it in partitions.items() if it.replicas[0] == 1)
    return functools.partial(client.route, {0: (partition, wire.produce(*partition, wire.batch(b"k", b"v")))})


def latency_figures(aged: Client, control: Client) -> Figures:
    return {**compare("Metadata latency", *medians_ms([metadata_call(aged), metadata_call(control)], 21)),
            **compare("Produce latency", *medians_ms([produce_call(aged), produce_call(control)], 15))}


def start_ms(node: LoopbackNode) -> float:
    begun = time.monotonic()
    node.start()
    node.wait_until_ready()
    return 1000 * (time.monotonic() - begun)
