// Serves one file through FUSE with the limits of a cloud volume. cloud_volume.py puts a loop device on that file.
//
//   cloud_volume IMAGE MOUNT_POINT OPERATIONS_PER_SECOND BYTES_PER_SECOND LATENCY_NS BURST_NS
//
// Each read or write goes to IMAGE at once, and only its reply waits. The image is accessed with asynchronous direct I/O, so
// the data is copied once and takes no page cache from the brokers. The program exits when the kernel releases the mount.
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum {
    PAGE = 4096,
    OPERATION_BYTES_MAX = 256 * 1024,
    // The depth of a loop device's queue.
    PENDING_MAX = 128,
    WRITE_HEADERS = sizeof(struct fuse_in_header) + sizeof(struct fuse_write_in),
    SECOND_NS = 1000000000,
};

struct operation {
    // The headers of a write end where its data begins, because direct I/O needs aligned data.
    _Alignas(PAGE) char buffer[PAGE + OPERATION_BYTES_MAX];
    int64_t due_ns, result;
    bool is_done;
};

// A queue: due times never decrease.
static struct operation operations[PENDING_MAX];
static size_t first, pending;
static int fuse, image;
static aio_context_t context;
static int64_t operations_per_second, bytes_per_second, latency_ns, burst_ns;

static int64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * SECOND_NS + now.tv_nsec;
}

static int64_t max(int64_t one, int64_t other) { return one > other ? one : other; }

// Two token buckets, which each hold the tokens of `burst_ns`. An operation starts when both have enough.
static int64_t admit(int64_t bytes) {
    static int64_t operations_empty_ns, bytes_empty_ns;
    int64_t operation_ns = SECOND_NS / operations_per_second, transfer_ns = bytes * SECOND_NS / bytes_per_second;
    int64_t start_ns = max(now_ns(), max(operations_empty_ns + operation_ns, bytes_empty_ns + transfer_ns));
    operations_empty_ns = max(operations_empty_ns, start_ns - burst_ns) + operation_ns;
    bytes_empty_ns = max(bytes_empty_ns, start_ns - burst_ns) + transfer_ns;
    return start_ns;
}

static struct fuse_in_header *request_of(struct operation *operation) {
    return (void *)(operation->buffer + PAGE - WRITE_HEADERS);
}

static void reply(const struct fuse_in_header *request, int error, void *body, size_t bytes) {
    struct fuse_out_header header = {.len = sizeof header + bytes, .error = -error, .unique = request->unique};
    struct iovec parts[] = {{&header, sizeof header}, {body, bytes}};
    // ENOENT: the request was aborted.
    if (writev(fuse, parts, 2) < 0 && errno != ENOENT) err(1, "cannot reply to FUSE");
}

static void submit(struct operation *operation, int opcode, uint64_t offset, uint32_t bytes) {
    operation->due_ns = admit(bytes) + latency_ns;
    struct iocb block = {.aio_data = (uintptr_t)operation, .aio_lio_opcode = opcode, .aio_fildes = image,
                         .aio_buf = (uintptr_t)operation->buffer + PAGE, .aio_nbytes = bytes, .aio_offset = offset};
    operation->is_done = false;
    if (syscall(SYS_io_submit, context, 1L, &(struct iocb *){&block}) != 1) err(1, "cannot submit I/O to the image");
    pending++;
}

// Waits only if the disk under the image is slower than the volume.
static void await_image(struct operation *operation) {
    while (!operation->is_done) {
        struct io_event events[PENDING_MAX];
        long count = syscall(SYS_io_getevents, context, 1L, (long)PENDING_MAX, events, NULL);
        if (count < 0 && errno != EINTR) err(1, "cannot wait for the image");
        for (long index = 0; index < count; index++) {
            struct operation *done = (void *)(uintptr_t)events[index].data;
            done->result = events[index].res;
            done->is_done = true;
        }
    }
}

static void complete_first(void) {
    struct operation *operation = &operations[first];
    struct fuse_in_header *request = request_of(operation);
    await_image(operation);
    if (operation->result < 0) {
        reply(request, -operation->result, NULL, 0);
    } else if (request->opcode == FUSE_READ) {
        reply(request, 0, operation->buffer + PAGE, operation->result);
    } else {
        struct fuse_write_out out = {.size = operation->result};
        reply(request, 0, &out, sizeof out);
    }
    // A light load reuses the first buffers, which are in the processor's cache.
    first = --pending ? (first + 1) % PENDING_MAX : 0;
}

static void receive(void) {
    struct operation *operation = &operations[(first + pending) % PENDING_MAX];
    struct fuse_in_header *request = request_of(operation);
    void *body = request + 1;
    if (read(fuse, request, WRITE_HEADERS + OPERATION_BYTES_MAX) < 0) {
        if (errno == ENODEV) exit(0);
        if (errno == EAGAIN || errno == EINTR || errno == ENOENT) return;
        err(1, "cannot read from FUSE");
    }
    switch (request->opcode) {
    case FUSE_READ: {
        struct fuse_read_in *in = body;
        return submit(operation, IOCB_CMD_PREAD, in->offset, in->size);
    }
    case FUSE_WRITE: {
        struct fuse_write_in *in = body;
        return submit(operation, IOCB_CMD_PWRITE, in->offset, in->size);
    }
    case FUSE_FALLOCATE: {
        // Discards are free. Only fstrim sends them, which keeps the image sparse.
        struct fuse_fallocate_in *in = body;
        return reply(request, fallocate(image, in->mode, in->offset, in->length) ? errno : 0, NULL, 0);
    }
    case FUSE_INIT: {
        struct fuse_init_out out = {.major = FUSE_KERNEL_VERSION, .minor = FUSE_KERNEL_MINOR_VERSION,
                                    .flags = FUSE_ASYNC_READ | FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
                                    .max_background = 2 * PENDING_MAX, .congestion_threshold = 2 * PENDING_MAX,
                                    .max_write = OPERATION_BYTES_MAX, .max_pages = 256};
        return reply(request, 0, &out, sizeof out);
    }
    case FUSE_GETATTR: {
        struct fuse_attr_out out = {.attr_valid = INT32_MAX, .attr = {.ino = FUSE_ROOT_ID, .mode = S_IFREG | 0600, .nlink = 1,
                                                                     .size = lseek(image, 0, SEEK_END)}};
        return reply(request, 0, &out, sizeof out);
    }
    case FUSE_STATFS: {
        // The loop device takes its discard granularity from here.
        struct fuse_statfs_out out = {.st = {.bsize = PAGE, .frsize = PAGE}};
        return reply(request, 0, &out, sizeof out);
    }
    case FUSE_OPEN: {
        struct fuse_open_out out = {.open_flags = FOPEN_DIRECT_IO};
        return reply(request, 0, &out, sizeof out);
    }
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
        return;
    default:
        return reply(request, ENOSYS, NULL, 0);
    }
}

int main(int count, char **words) {
    if (count != 7) errx(2, "give IMAGE MOUNT_POINT OPERATIONS_PER_SECOND BYTES_PER_SECOND LATENCY_NS BURST_NS");
    operations_per_second = atoll(words[3]), bytes_per_second = atoll(words[4]);
    latency_ns = atoll(words[5]), burst_ns = atoll(words[6]);
    if ((image = open(words[1], O_RDWR | O_DIRECT)) < 0) err(1, "cannot open %s for direct I/O", words[1]);
    if ((fuse = open("/dev/fuse", O_RDWR | O_NONBLOCK)) < 0) err(1, "cannot open /dev/fuse");
    if (syscall(SYS_io_setup, (long)PENDING_MAX, &context)) err(1, "cannot set up asynchronous I/O");
    // A device does not wait for a core.
    if (sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){1})) warn("no real-time priority");
    // Where permitted, this keeps a machine without free memory from waiting for its own writeback here.
    prctl(PR_SET_IO_FLUSHER, 1L, 0L, 0L, 0L);
    prctl(PR_SET_TIMERSLACK, 1L);

    char options[128];
    snprintf(options, sizeof options, "fd=%d,rootmode=%o,user_id=0,group_id=0,allow_other,default_permissions,max_read=%d", fuse,
             S_IFREG, OPERATION_BYTES_MAX);
    if (mount("cloud-volume", words[2], "fuse", MS_NOSUID | MS_NODEV, options)) err(1, "cannot mount %s", words[2]);
    fputs("volume ready\n", stderr);

    for (;;) {
        while (pending && operations[first].due_ns <= now_ns()) complete_first();
        int64_t wait_ns = max(0, operations[first].due_ns - now_ns());
        struct timespec timeout = {wait_ns / SECOND_NS, wait_ns % SECOND_NS};
        struct pollfd readable = {.fd = fuse, .events = POLLIN};
        if (ppoll(&readable, pending < PENDING_MAX, pending ? &timeout : NULL, NULL) > 0) receive();
    }
}
