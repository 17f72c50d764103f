// Preloaded into a broker, so that a small machine can run many shards. The broker sees EMULATED_CORES processors, and its
// threads stay unpinned. This shows the cost of hops and journals, but neither NUMA nor the wake-up of an idle core.
#define _GNU_SOURCE
#include <errno.h>
#include <sched.h>
#include <stdlib.h>

int sched_getaffinity(pid_t thread, size_t bytes, cpu_set_t *allowed) {
    const char *text = getenv("EMULATED_CORES");
    size_t count = text ? strtoul(text, NULL, 10) : 0;
    if (count == 0 || count > 8 * bytes) {
        errno = EINVAL;
        return -1;
    }
    CPU_ZERO_S(bytes, allowed);
    while (count--) {
        CPU_SET_S(count, bytes, allowed);
    }
    return 0;
}

int sched_setaffinity(pid_t thread, size_t bytes, const cpu_set_t *wanted) { return 0; }
