// Preloaded into a broker: the rename of a file waits while another one with its name and the suffix ".hold" exists.
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

int rename(const char *from, const char *to) {
    char hold[PATH_MAX];
    snprintf(hold, sizeof hold, "%s.hold", from);
    while (access(hold, F_OK) == 0) {
        usleep(10 * 1000);
    }
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}
