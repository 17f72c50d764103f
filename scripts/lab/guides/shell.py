"""A shell with its own network, processes and directory, so that guides can use the default ports side by side."""

import os
import select
import subprocess
import sys
from pathlib import Path

from .kafka_tools import write_wrappers

COMMAND_SECONDS_MAX = 180
CHECKOUT = Path(__file__).resolve().parents[3]
SHOWN_DIRECTORY = "/home/user"
HOSTS = "127.0.0.1 localhost id.example.org\n" + "".join(f"127.0.0.1{it} kafka{it}\n" for it in range(1, 7))
# In a user namespace, root would lose its access to a checkout in another user's home directory.
AS_ROOT = [] if os.geteuid() == 0 else ["--map-root-user"]
# When the first process of a PID namespace exits, the kernel kills all others.
UNSHARE = ["unshare", *AS_ROOT, "--net", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"]
# SIOCSIFFLAGS with IFF_UP. The command `ip` may be missing.
LOOPBACK_UP = "import fcntl, socket, struct; fcntl.ioctl(socket.socket(), 0x8914, struct.pack('16sH22x', b'lo', 1))"


def can_isolate() -> bool:
    try:
        return subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode == 0
    except FileNotFoundError:
        return False


class Shell:
    def __init__(self, home: Path, ringlog: Path) -> None:
        self.home = home
        self.directory = home / "user"
        self.directory.mkdir()
        for name in ("scripts", "examples"):
            (self.directory / name).symlink_to(CHECKOUT / name)
        (home / "bin").mkdir()
        (home / "bin/ringlog").symlink_to(ringlog)
        write_wrappers(home / "bin")
        (home / "hosts").write_text(HOSTS)
        environment = {
            "PATH": f"{home}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}",
            "HOME": str(self.directory),
            "RINGLOG": str(ringlog),
            "GUIDE_HOME": str(home),
            "LANG": "C.UTF-8",
        }
        self.process = subprocess.Popen(
            [*UNSHARE, "bash"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            cwd=self.directory,
            env=environment,
            text=True,
        )
        status, output = self.run(
            f'python3 -c "{LOOPBACK_UP}" && mount --bind "$GUIDE_HOME/hosts" /etc/hosts && hostname localhost &&'
            f' source "{Path(__file__).with_name("functions.sh")}"'
        )
        if status != 0:
            raise RuntimeError(f"cannot prepare the namespace: {output}")

    def run(self, command: str) -> tuple[int, str]:
        """Returns the exit status and the output. Variables and the working directory carry over to the next command."""
        assert self.process.stdin and self.process.stdout
        output = self.home / "output"
        # A background process may still hold the previous file, and a hidden command may read it.
        if output.exists():
            output.replace(self.home / "previous-output")
        (self.home / "command").write_text(f"{command}\n")
        self.process.stdin.write('source "$GUIDE_HOME/command" < /dev/null > "$GUIDE_HOME/output" 2>&1; echo $?\n')
        self.process.stdin.flush()
        has_ended = select.select([self.process.stdout], [], [], COMMAND_SECONDS_MAX)[0]
        status = self.process.stdout.readline() if has_ended else ""
        text = output.read_text(errors="replace").replace(str(self.directory), SHOWN_DIRECTORY)
        if not status:
            return -1, f"{text}(the command has closed the shell, or still runs after {COMMAND_SECONDS_MAX} s)"
        return int(status), text

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
