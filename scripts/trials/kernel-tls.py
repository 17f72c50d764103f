#!/usr/bin/env python3
"""Tries kernel TLS on a machine whose own kernel lacks it: the broker runs in an emulated one. It takes about two minutes.

    scripts/trials/kernel-tls.py linux-image-6.18…-cloud-amd64….deb [--ringlog target/release/ringlog]

The kernel is a Debian package of Linux 6.14 or later. The script needs qemu-system-x86, busybox-static, cpio, kmod and
openssl, and the clients that scripts/test.sh installs: run it with .test-deps/python/bin/python. It measures no speed.
"""

import argparse
import os
import re
import shutil
import socket
import ssl
import struct
import subprocess
import tempfile
import time
import urllib.request
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

from lab import free_port, java_command
from lab.clients import ROOT

AUTHORITY = ROOT / "tests/certificates/authority.pem"
MODULES = ("virtio_net", "virtio_blk", "tls", "gcm", "ghash-generic", "chacha", "chacha20poly1305")
SUITES = ("TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256")
# About 50 MB, so that the oldest records are only in files.
TOPIC, RECORDS = "sealed", 5000

INIT = """#!/bin/busybox sh
/bin/busybox --install /bin
mkdir -p /proc /sys /dev /data; mount -t proc . /proc; mount -t sysfs . /sys; mount -t devtmpfs . /dev
for module in /modules/*; do insmod $module; done
ip link set lo up; ip link set eth0 up; ip address add 10.0.2.15/24 dev eth0
mount -t ext4 /dev/vda /data; ulimit -l unlimited; ulimit -n 4096
/ringlog --config /server.properties --data-dir /data/log --admin 0.0.0.0:9644 &
while read line; do cat /proc/net/tls_stat; echo counted; done
"""


def output(*words, **more):
    return subprocess.run(words, check=True, capture_output=True, text=True, **more).stdout


class Guest:
    """The broker on the other kernel, with a port for TLS and one without."""

    def __init__(self, home, options):
        self.tls, self.plain, self.admin = free_port(), free_port(), free_port()
        output("dpkg-deb", "-x", options.kernel, home / "kernel")
        image = next(home.glob("kernel/boot/vmlinuz-*"))
        self.fill(home / "root", home / "kernel/usr", image.name.removeprefix("vmlinuz-"), options.ringlog)
        output("sh", "-c", "find . | cpio -o -H newc > ../initrd", cwd=home / "root")
        output("mkfs.ext4", "-q", home / "disk", "2G")
        ports = {self.tls: self.tls, self.plain: self.plain, self.admin: 9644}
        forwards = "".join(f",hostfwd=tcp:127.0.0.1:{outer}-:{inner}" for outer, inner in ports.items())
        self.process = subprocess.Popen(
            ["qemu-system-x86_64", "-cpu", "max", "-m", "1500", "-nographic", "-no-reboot", "-kernel", image,
             "-initrd", home / "initrd", "-append", "console=ttyS0 quiet panic=-1 mitigations=off",
             "-drive", f"file={home}/disk,format=raw,if=virtio", "-nic", f"user,model=virtio-net-pci{forwards}"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, errors="replace", bufsize=1)

    def fill(self, root, kernel, release, ringlog):
        libraries = re.findall(r"/\S+", subprocess.run(["ldd", ringlog], capture_output=True, text=True).stdout)
        files = {path: path for path in libraries}
        files |= {"/bin/busybox": shutil.which("busybox"), "/broker.pem": ROOT / "tests/certificates/broker.pem"}
        for inner, outer in files.items():
            (root / inner[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(outer, root / inner[1:])
        output("strip", "-o", root / "ringlog", ringlog)
        output("depmod", "-b", kernel, release)
        needed = output("modprobe", "-d", kernel, "-S", release, "--show-depends", "-a", *MODULES)
        (root / "modules").mkdir()
        for number, path in enumerate(dict.fromkeys(re.findall(r"insmod (\S+)", needed))):
            shutil.copy(path, root / f"modules/{number:02}-{Path(path).name}")
        (root / "server.properties").write_text(
            f"listeners=SSL://:{self.tls},PLAINTEXT://:{self.plain}\nssl.keystore.location=/broker.pem\n"
            f"advertised.listeners=SSL://127.0.0.1:{self.tls},PLAINTEXT://127.0.0.1:{self.plain}\n")
        (root / "init").write_text(INIT)
        (root / "init").chmod(0o755)

    def read_until(self, text):
        said = ""
        for line in self.process.stdout:
            said += line
            if text in line:
                return said
        raise SystemExit(f"the machine has stopped:\n{said}")

    def counted(self):
        """The connections that the kernel has encrypted, and the keys that it has replaced."""
        print(file=self.process.stdin)
        counters = dict(re.findall(r"(Tls\w+)\s+(\d+)", self.read_until("counted")))
        return int(counters["TlsTxSw"]), int(counters["TlsTxRekeyOk"])

    def sent_from_files(self):
        metrics = urllib.request.urlopen(f"http://127.0.0.1:{self.admin}/metrics").read().decode()
        return sum(map(int, re.findall(r"^ringlog_fetch_sendfile_bytes\S* (\d+)", metrics, re.M)))

    def client(self):
        return {"bootstrap.servers": f"127.0.0.1:{self.tls}", "security.protocol": "ssl", "ssl.ca.location": str(AUTHORITY), "log_level": 2}


def request(api, version, body=b""):
    return struct.pack(">ihhih", 10 + len(body), api, version, 7, -1) + body


def response(stream):
    return stream.read(struct.unpack(">i", stream.read(4))[0])


def expect(what, found, wanted):
    if found != wanted:
        raise SystemExit(f"{what}: {str(found)[:200]}, not {str(wanted)[:200]}")
    print(f"ok: {what}", flush=True)


def new_keys(guest):
    for suite in SUITES:
        connections, keys = guest.counted()
        client = subprocess.Popen(["openssl", "s_client", "-brief", "-ciphersuites", suite, "-connect", f"127.0.0.1:{guest.tls}"],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)
        answers = set()
        for _ in range(3):
            client.stdin.write(b"K\n")
            next(line for line in client.stderr if b"KEYUPDATE" in line)
            client.stdin.write(request(18, 0))
            answers.add(response(client.stdout))
        client.kill()
        expect(f"OpenSSL asks for three new keys with {suite}", (len(answers), *guest.counted()), (1, connections + 1, keys + 3))


def librdkafka(guest):
    values = [os.urandom(1 + number * 7919 % 20_000) for number in range(RECORDS)]
    producer = Producer({**guest.client(), "enable.idempotence": True})
    for value in values:
        producer.produce(TOPIC, value, partition=0)
    producer.flush(300)
    consumer = Consumer({**guest.client(), "group.id": "none", "enable.auto.commit": False, "check.crcs": True})
    consumer.assign([TopicPartition(TOPIC, 0, 0)])
    expect("librdkafka reads what it wrote", [record.value() for record in consumer.consume(RECORDS, 300)], values)
    expect("records have left by sendfile", guest.sent_from_files() > 0, True)


def slow_reader(guest):
    def fetched(version):
        connection = socket.create_connection(("127.0.0.1", guest.tls if version else guest.plain), 120)
        if version:
            context = ssl.create_default_context(cafile=AUTHORITY)
            context.maximum_version = version
            connection = context.wrap_socket(connection, server_hostname="localhost")
        name = struct.pack(">h", len(TOPIC)) + TOPIC.encode()
        connection.sendall(request(1, 4, struct.pack(">iiiibi", -1, 0, 1, 1 << 26, 0, 1) + name + struct.pack(">iiqi", 1, 0, 0, 1 << 26)))
        time.sleep(5)  # The socket fills.
        return response(connection.makefile("rb"))

    plain = fetched(None)
    for version, in_kernel in ((ssl.TLSVersion.TLSv1_3, 1), (ssl.TLSVersion.TLSv1_2, 0)):
        before = guest.counted()[0]
        found = fetched(version) == plain, guest.counted()[0] - before
        expect(f"a slow reader with {version.name} gets the same {len(plain):,} bytes", found, (True, in_kernel))


def java(guest, home):
    settings = home / "client.properties"
    settings.write_text(f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={AUTHORITY}\n")
    # With this limit, Java asks for a new key after each MiB.
    (home / "java.security").write_text("jdk.tls.keyLimits=AES/GCM/NoPadding KeyUpdate 2^20\n")
    before = guest.counted()[1]
    said = output(*java_command(
        home, ROOT / ".test-deps/kafka-4.4.0", f"-Djava.security.properties={home}/java.security",
        "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", f"127.0.0.1:{guest.tls}", "--topic", TOPIC,
        "--partition", "0", "--offset", "0", "--max-messages", str(RECORDS), "--command-config", settings,
        "--formatter-property", "print.offset=true", "--formatter-property", "print.value=false"))
    expect("Java reads all records, with new keys", (said.count("Offset:"), guest.counted()[1] > before), (RECORDS, True))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kernel")
    parser.add_argument("--ringlog", default=str(ROOT / "target/release/ringlog"))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        guest = Guest(Path(home), options)
        try:
            guest.read_until("ringlog ready")
            for trial in (new_keys, librdkafka, slow_reader):
                trial(guest)
            java(guest, Path(home))
        finally:
            guest.process.kill()


if __name__ == "__main__":
    main()
