// Preloaded into a node: each sync takes 0.7 s more while the file "slow" exists in its working directory.
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <unistd.h>

static int sync_slowly(long call, int fd) {
    if (access("slow", F_OK) == 0) {
        usleep(700 * 1000);
    }
    return syscall(call, fd);
}

int fsync(int fd) { return sync_slowly(SYS_fsync, fd); }

int fdatasync(int fd) { return sync_slowly(SYS_fdatasync, fd); }
