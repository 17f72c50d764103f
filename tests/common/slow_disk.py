"""A disk image that can hold back one write while all other I/O continues: slow_disk.py IMAGE MOUNT_POINT.

It mounts IMAGE over the file MOUNT_POINT with FUSE, for a loop device, and prints `mounted`. Commands on standard input:

    hold N TEXT   holds the Nth write that contains TEXT. Prints `armed`, and `held` when that write arrives.
    release       completes the held write. Prints `released`.

The end of the input releases the write, too. The process exits when the file is unmounted.
"""

import ctypes
import errno
import os
import struct
import sys
import threading

GETATTR, OPEN, READ, WRITE, RELEASE, FSYNC, FLUSH, INIT = 3, 14, 15, 16, 18, 20, 25, 26
FORGET, INTERRUPT, BATCH_FORGET = 2, 36, 42
BIG_WRITES, ASYNC_DIO, FOPEN_DIRECT_IO = 1 << 5, 1 << 15, 1
WRITE_BYTES_MAX = 128 << 10
HEADER_BYTES = WRITE_HEADER_BYTES = 40


class Disk:
    def __init__(self, image, mount_point):
        self.image = os.open(image, os.O_RDWR)
        self.fuse = os.open("/dev/fuse", os.O_RDWR)
        self.lock = threading.Lock()
        self.text, self.countdown, self.held = b"", 0, None
        options = f"fd={self.fuse},rootmode=100600,user_id=0,group_id=0"
        libc = ctypes.CDLL(None, use_errno=True)
        if libc.mount(b"slow-disk", mount_point.encode(), b"fuse", 0, options.encode()) != 0:
            sys.exit(f"cannot mount with FUSE: {os.strerror(ctypes.get_errno())}")

    def reply(self, unique, body=b"", error=0):
        os.write(self.fuse, struct.pack("<IiQ", 16 + len(body), -error, unique) + body)

    def write(self, unique, position, data):
        os.pwrite(self.image, data, position)
        self.reply(unique, struct.pack("<II", len(data), 0))

    def write_or_hold(self, unique, position, data):
        with self.lock:
            if self.countdown > 0 and self.text in data:
                self.countdown -= 1
                if self.countdown == 0:
                    self.held = (unique, position, data)
                    print("held", flush=True)
                    return
        self.write(unique, position, data)

    def release(self):
        with self.lock:
            held, self.held, self.countdown = self.held, None, 0
        if held:
            self.write(*held)

    def obey(self):
        for line in sys.stdin:
            words = line.split()
            if words[0] == "hold":
                with self.lock:
                    self.countdown, self.text = int(words[1]), words[2].encode()
                    print("armed", flush=True)
            else:
                self.release()
                print("released", flush=True)
        self.release()

    def handle(self, request):
        opcode, unique = struct.unpack_from("<IQ", request, 4)
        body = request[HEADER_BYTES:]
        if opcode == INIT:
            limits = struct.pack("<IIIIHHI", 7, 31, 0, BIG_WRITES | ASYNC_DIO, 64, 48, WRITE_BYTES_MAX)
            self.reply(unique, limits.ljust(64, b"\0"))
        elif opcode == GETATTR:
            size = os.fstat(self.image).st_size
            attributes = struct.pack("<6Q10I", 1, size, size // 512, 0, 0, 0, 0, 0, 0, 0o100600, 1, 0, 0, 0, 4096, 0)
            self.reply(unique, struct.pack("<QII", 3600, 0, 0) + attributes)
        elif opcode == OPEN:
            self.reply(unique, struct.pack("<QII", 0, FOPEN_DIRECT_IO, 0))
        elif opcode in (READ, WRITE):
            position, size = struct.unpack_from("<QI", body, 8)
            if opcode == READ:
                self.reply(unique, os.pread(self.image, size, position))
            else:
                self.write_or_hold(unique, position, body[WRITE_HEADER_BYTES : WRITE_HEADER_BYTES + size])
        elif opcode in (RELEASE, FSYNC, FLUSH):
            self.reply(unique)
        elif opcode not in (FORGET, BATCH_FORGET, INTERRUPT):
            self.reply(unique, error=errno.ENOSYS)

    def serve(self):
        try:
            while True:
                self.handle(os.read(self.fuse, 2 * WRITE_BYTES_MAX))
        except OSError as error:
            if error.errno not in (errno.ENODEV, errno.ECONNABORTED, errno.ENOENT):
                raise


disk = Disk(sys.argv[1], sys.argv[2])
threading.Thread(target=disk.obey, daemon=True).start()
print("mounted", flush=True)
disk.serve()
os._exit(0)  # The other thread may be reading the standard input, which would block the interpreter's shutdown.
