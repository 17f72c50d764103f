// Preloaded into a broker: shifts its wall clock by the days in the first byte of the file $CLOCK_SHIFT_FILE.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile signed char *days;

__attribute__((constructor)) static void map_shift(void) {
    int fd = open(getenv("CLOCK_SHIFT_FILE"), O_RDONLY);
    days = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0);
    if (days == MAP_FAILED) {
        abort();
    }
    close(fd);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (result == 0 && days && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
        time->tv_sec += *days * 86400L;
    }
    return result;
}
