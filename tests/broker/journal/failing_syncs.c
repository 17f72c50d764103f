// Preloaded into a broker: a data directory cannot be synced while its meta.properties names a journal file.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int fsync(int fd) {
    char text[4096] = {0};
    int meta = openat(fd, "meta.properties", O_RDONLY);
    if (meta >= 0) {
        int fails = read(meta, text, sizeof text - 1) > 0 && strstr(text, " journal file ");
        close(meta);
        if (fails) {
            errno = EIO;
            return -1;
        }
    }
    return syscall(SYS_fsync, fd);
}
