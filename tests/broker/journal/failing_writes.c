// Preloaded into a replay: a journal file cannot be marked as released.
#define _GNU_SOURCE
#include <errno.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t position) {
    if (count >= 8 && memcmp(bytes, "# Former", 8) == 0) {
        errno = EIO;
        return -1;
    }
    return syscall(SYS_pwrite64, fd, bytes, count, position);
}
