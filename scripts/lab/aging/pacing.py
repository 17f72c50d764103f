"""Runs one step of a workload per second. Each workload has its own process, so none waits for the interpreter lock."""

import contextlib
import itertools
import multiprocessing
import os
import signal
import time
from collections import Counter
from collections.abc import Iterator, Sequence

from ..process import Failed
from .load import Workload

# A workload catches up on at most this many seconds. A longer burst would raise the memory that the brokers need.
BACKLOG_MAX = 10


class PacedWorkload:
    def __init__(self, workload: Workload, delay: float) -> None:
        self.name, self.counts, self.errors = type(workload).__name__, Counter[str](), Counter[str]()
        self.receiver, self.sender = multiprocessing.Pipe(duplex=False)
        self.process = multiprocessing.get_context("fork").Process(target=self.run, args=(workload, delay), daemon=True)

    def run(self, workload: Workload, delay: float) -> None:
        due = time.monotonic() + delay
        for second in itertools.count():
            time.sleep(max(0, due - time.monotonic()))
            try:
                workload.step(second)
            except OSError as error:
                workload.client.errors[str(error)] += 1
            self.sender.send((workload.counts, workload.client.errors))
            due = max(due + 1, time.monotonic() - BACKLOG_MAX)

    def refresh(self) -> None:
        """Updates `counts` and `errors`."""
        if not self.process.is_alive():
            raise Failed(f"the workload {self.name} exited with {self.process.exitcode}")
        while self.receiver.poll():
            self.counts, self.errors = self.receiver.recv()

    def stop(self) -> None:
        self.process.kill()
        self.process.join()


@contextlib.contextmanager
def paused(workloads: Sequence[PacedWorkload], settle_seconds: float) -> Iterator[None]:
    """Stops the load during a timed measurement, which would otherwise mostly measure the wait for a core."""
    with contextlib.ExitStack() as cleanup:
        for workload in workloads:
            assert workload.process.pid
            os.kill(workload.process.pid, signal.SIGSTOP)
            cleanup.callback(os.kill, workload.process.pid, signal.SIGCONT)
        time.sleep(settle_seconds)
        yield
