"""Timed starts poll the log of their process."""

import sys
import tempfile
import tracemalloc
import unittest
from pathlib import Path

from lab import Process


class Logs(unittest.TestCase):
    def test_a_poll_does_not_read_the_log_of_earlier_starts(self) -> None:
        with tempfile.TemporaryDirectory() as home:
            process = Process("printer", Path(home) / "log")
            process.log.write_bytes(bytes(8 << 20))
            process.launch([sys.executable, "-c", "print('ready')"]).wait()
            tracemalloc.start()
            self.addCleanup(tracemalloc.stop)
            self.assertEqual(process.output(), "ready\n")
            self.assertLess(tracemalloc.get_traced_memory()[1], 1 << 20)
