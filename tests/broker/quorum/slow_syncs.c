// Preloaded into a node: each sync takes 0.7 s more while the file "slow" exists in its working directory. The syncs of io_uring
// do not pass through these functions.
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static void delay(void) {
    if (access("slow", F_OK) == 0) {
        usleep(700 * 1000);
    }
}

static int sync_slowly(long call, int fd) {
    delay();
    return syscall(call, fd);
}

ssize_t pwritev2(int fd, const struct iovec *vectors, int count, off_t position, int flags) {
    if (flags & RWF_DSYNC) {
        delay();
    }
    return syscall(SYS_pwritev2, fd, vectors, count, position, 0L, flags);
}

int fsync(int fd) { return sync_slowly(SYS_fsync, fd); }

int fdatasync(int fd) { return sync_slowly(SYS_fdatasync, fd); }
