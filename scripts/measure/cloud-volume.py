#!/usr/bin/env python3
"""Mounts an empty, emulated cloud volume until Ctrl-C or SIGTERM, which deletes its data. It needs root.

The volume allows 3,000 operations and 125 MB a second, and each operation takes 1 ms.
"""

import argparse
import signal
import sys
from contextlib import suppress
from pathlib import Path

from lab import cloud_volume


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path, help="the mount point; it is created if it is missing")
    parser.add_argument("--check", action="store_true", help="only measure the volume, and exit with 1 if it misses its limits")
    options = parser.parse_args()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    with suppress(KeyboardInterrupt), cloud_volume.mounted(options.directory) as volume:
        if options.check:
            print(check := cloud_volume.check(volume))
            sys.exit(1 if check.deviations() else 0)
        print(f"volume ready at {volume.at}; its counters are in /sys/block/{volume.device.name}/stat", flush=True)
        signal.pause()


if __name__ == "__main__":
    main()
