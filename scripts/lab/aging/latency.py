"""Request latency, and noise references: work that cannot age, measured at the same time."""

import contextlib
import functools
import os
import statistics
import time
from collections.abc import Callable
from pathlib import Path

from . import wire
from .client import Client
from .resources import Figures

# The suffix of a figure's noise reference.
REFERENCE = " (noise reference)"
METADATA, PRODUCE = "Metadata latency, ms", "Produce latency, ms"


def median_ms(action: Callable[[], object], repeats: int) -> float | None:
    """Counts only the calls that return a true value."""
    times = []
    for _ in range(repeats):
        begun = time.perf_counter()
        with contextlib.suppress(OSError):
            if action():
                times.append(1000 * (time.perf_counter() - begun))
    return statistics.median(times) if times else None


def sync_ms(directory: Path) -> float | None:
    """A durable write of one page."""
    descriptor = os.open(directory / "noise", os.O_WRONLY | os.O_CREAT | os.O_DSYNC, 0o600)
    try:
        return median_ms(lambda: os.pwrite(descriptor, bytes(4096), 0), 9)
    finally:
        os.close(descriptor)


def compute_ms(repeats: int) -> float | None:
    """A fixed computation that is longer than a time slice of the scheduler."""
    return median_ms(lambda: sum(range(500_000)), repeats)


def metadata_figures(client: Client) -> Figures:
    """Alternates between the first node and the last one, which restarts every minute, so that both meet the same noise."""
    request = {0: wire.metadata(["retained"])}
    nodes = {METADATA: min(client.nodes), METADATA + REFERENCE: max(client.nodes)}
    times: dict[str, list[float]] = {name: [] for name in nodes}
    for _ in range(21):
        for name, node in nodes.items():
            if (ms := median_ms(functools.partial(client.exchange, {node: request}), 1)) is not None:
                times[name].append(ms)
    return {name: statistics.median(values) if values else None for name, values in times.items()}


def latency_figures(client: Client, directory: Path) -> Figures:
    produce = wire.produce("retained", 0, wire.batch(b"k", b"v"))
    return {**metadata_figures(client),
            PRODUCE: median_ms(lambda: client.route({0: (("retained", 0), produce)}), 9), PRODUCE + REFERENCE: sync_ms(directory)}
