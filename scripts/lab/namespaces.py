"""Network namespaces for the nodes of a trial, so that some of them can be cut off from others."""

import os
import random
import shutil
import socket
import subprocess
from contextlib import suppress
from pathlib import Path

# The port of every node. Each has an address of its own.
PORT = 9092


def run(*command):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode:
        raise SystemExit(f"{' '.join(command)}: {done.stdout[-2000:]}")
    return done.stdout


def enter(command):
    """Runs a command instead of this process in a new namespace, if that is allowed. Routes and namespaces end with it."""
    unshare = ["unshare", "--net", "--mount"]
    if "CLUSTER_NETWORK" in os.environ or not shutil.which("unshare") or not shutil.which("ip"):
        return
    if os.geteuid() == 0 and subprocess.run([*unshare, "true"], stderr=subprocess.DEVNULL).returncode == 0:
        os.environ["CLUSTER_NETWORK"] = "own"
        os.execvp("unshare", [*unshare, *command])


def claim_loopback_prefix() -> tuple[str, socket.socket]:
    """Nodes use fixed ports, so each cluster needs its own addresses. They stay reserved while the socket is open."""
    claim = socket.socket(socket.AF_UNIX)
    for number in random.sample(range(2, 250), 248):
        prefix = f"127.{number}.0"
        with suppress(OSError):
            claim.bind(f"\0ringlog-lab-{prefix}")
            return prefix, claim
    claim.close()
    raise OSError("other clusters use all loopback addresses")


class Network:
    """Addresses for the nodes. As root, each node has a network namespace, and this process routes between them."""

    def __init__(self):
        self.can_cut = "CLUSTER_NETWORK" in os.environ
        self.prefix, self.claim = ("10.77.0", None) if self.can_cut else claim_loopback_prefix()
        if self.can_cut:
            Path("/run/netns").mkdir(exist_ok=True)
            run("mount", "-t", "tmpfs", "none", "/run/netns")
            Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
            run("ip", "link", "set", "lo", "up")
            run("ip", "address", "add", f"{self.prefix}.254/32", "dev", "lo")

    def add(self, number):
        """The words before a node's command."""
        if not self.can_cut:
            return []
        name, host = f"node{number}", self.host(number)
        inside = ["ip", "netns", "exec", name]
        run("ip", "netns", "add", name)
        run("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "link", "set", name, "up")
        run("ip", "route", "add", host, "dev", name, "src", f"{self.prefix}.254")
        for words in (f"link set lo up", "link set eth0 up", f"address add {host}/32 dev eth0",
                      f"route add {self.prefix}.254 dev eth0", f"route add default via {self.prefix}.254"):
            run(*inside, "ip", *words.split())
        return inside

    def host(self, number):
        return f"{self.prefix}.{number}"

    def cut(self, number, others, change="add"):
        """Drops all packets between a node and others. Clients still reach it."""
        for other in others:
            for source, target in ((number, other), (other, number)):
                run("ip", "rule", change, "from", self.host(source), "to", self.host(target), "blackhole")
