"""A program in the background, with its log."""

import contextlib
import os
import random
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

# The seconds that a start or a shutdown may take.
LIMIT = 120


class Failed(SystemExit):
    """Ends the script with its message, unless the script catches it."""


class Process:
    """A program that can be started again after its end. Each start appends to the log."""

    def __init__(self, name: str, log: Path) -> None:
        self.name, self.log = name, log
        self.process: subprocess.Popen[bytes] | None = None

    def launch(self, command: Sequence[object], **options: Any) -> subprocess.Popen[bytes]:
        """Returns at once. The options are those of `Popen`."""
        with open(self.log, "ab") as log:
            self.log_start = log.tell()
            self.process = subprocess.Popen(list(map(str, command)), **{"stdout": log, "stderr": log, **options})
        return self.process

    def output(self) -> str:
        """The log since the last start. Timed starts poll it, so its cost must not depend on the earlier part."""
        with open(self.log, "rb") as log:
            log.seek(self.log_start)
            return log.read().decode(errors="replace")

    def wait_until(self, is_ready: Callable[[], object], pause: float = 0.01, seconds: float = LIMIT) -> None:
        deadline = time.monotonic() + seconds
        while not is_ready():
            self.check_alive()
            if time.monotonic() > deadline:
                raise Failed(f"{self.name} did not start within {seconds} s:\n{self.output()[-3000:]}")
            time.sleep(pause)

    def check_alive(self) -> None:
        if self.process and self.process.poll() is not None:
            raise Failed(f"{self.name} has ended by itself:\n{self.output()[-3000:]}")

    def send(self, number: int) -> None:
        assert self.process
        self.check_alive()
        self.process.send_signal(number)

    def freeze(self) -> None:
        """Returns when the program has stopped."""
        assert self.process
        self.send(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def stop(self, number: int = signal.SIGTERM, seconds: float = LIMIT) -> None:
        """Fails if the program has ended before the signal, or does not end after it."""
        assert self.process
        self.send(number)
        try:
            self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.kill()
            raise Failed(f"{self.name} did not stop within {seconds} s") from None

    def kill(self) -> None:
        """Cleans up: the program need not run."""
        if self.process:
            self.process.kill()
            self.process.wait()


def free_port() -> int:
    """A free port below the range for outgoing connections, which a client that retries could use."""
    while True:
        port = random.randrange(11_000, 30_000)
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return port
