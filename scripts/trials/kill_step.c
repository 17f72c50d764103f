// Kills a process at one step of its changes to files. scripts/trials/kill-steps.py loads it with LD_PRELOAD.
//
// A step is a call that creates, writes, renames, syncs or removes a file whose path contains KILL_PATH. Once the file
// KILL_LOG exists, each step gets a line there. The process kills itself before step number KILL_STEP.

#define _GNU_SOURCE
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static long steps;

static void step(const char *call, const char *path) {
    const char *log = getenv("KILL_LOG"), *wanted = getenv("KILL_PATH"), *last = getenv("KILL_STEP");
    // The removal of a directory names its files without a path.
    if (!log || !wanted || !last || (path[0] == '/' && !strstr(path, wanted)))
        return;
    int file = syscall(SYS_open, log, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (file < 0)
        return;
    long step = __sync_add_and_fetch(&steps, 1);
    if (step <= atol(last)) {
        char line[5000];
        int length = snprintf(line, sizeof line, "%s %s\n", call, path);
        syscall(SYS_write, file, line, length);
    }
    syscall(SYS_close, file);
    if (step == atol(last))
        syscall(SYS_kill, getpid(), SIGKILL);
    while (step >= atol(last))
        pause();
}

static void step_of_file(const char *call, int file) {
    char link[40], path[4097];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    long length = syscall(SYS_readlink, link, path, sizeof path - 1);
    if (length > 0 && path[0] == '/') {
        path[length] = 0;
        step(call, path);
    }
}

static int open_at(int directory, const char *path, int flags, va_list more) {
    mode_t mode = flags & (O_CREAT | O_TMPFILE) ? va_arg(more, mode_t) : 0;
    if (flags & (O_CREAT | O_TRUNC))
        step("create", path);
    return syscall(SYS_openat, directory, path, flags, mode);
}

int open(const char *path, int flags, ...) {
    va_list more;
    va_start(more, flags);
    int file = open_at(AT_FDCWD, path, flags, more);
    va_end(more);
    return file;
}

int openat(int directory, const char *path, int flags, ...) {
    va_list more;
    va_start(more, flags);
    int file = open_at(directory, path, flags, more);
    va_end(more);
    return file;
}

#define PATH_STEP(name, number, parameters, path, ...) \
    int name parameters { \
        step(#name, path); \
        return syscall(number, __VA_ARGS__); \
    }

#define FILE_STEP(type, name, number, parameters, ...) \
    type name parameters { \
        step_of_file(#name, file); \
        return syscall(number, file, ##__VA_ARGS__); \
    }

PATH_STEP(rename, SYS_renameat, (const char *from, const char *to), from, AT_FDCWD, from, AT_FDCWD, to)
PATH_STEP(linkat, SYS_linkat, (int a, const char *from, int b, const char *to, int flags), from, a, from, b, to, flags)
PATH_STEP(unlink, SYS_unlinkat, (const char *path), path, AT_FDCWD, path, 0)
PATH_STEP(unlinkat, SYS_unlinkat, (int directory, const char *path, int flags), path, directory, path, flags)
PATH_STEP(rmdir, SYS_unlinkat, (const char *path), path, AT_FDCWD, path, AT_REMOVEDIR)
PATH_STEP(mkdir, SYS_mkdirat, (const char *path, mode_t mode), path, AT_FDCWD, path, mode)
FILE_STEP(int, ftruncate, SYS_ftruncate, (int file, off_t length), length)
FILE_STEP(int, fallocate, SYS_fallocate, (int file, int mode, off_t from, off_t length), mode, from, length)
FILE_STEP(int, fsync, SYS_fsync, (int file))
FILE_STEP(int, fdatasync, SYS_fdatasync, (int file))
FILE_STEP(ssize_t, write, SYS_write, (int file, const void *bytes, size_t length), bytes, length)
FILE_STEP(ssize_t, pwrite, SYS_pwrite64, (int file, const void *bytes, size_t length, off_t at), bytes, length, at)

int open64(const char *path, int flags, ...) __attribute__((alias("open")));
int openat64(int directory, const char *path, int flags, ...) __attribute__((alias("openat")));
int ftruncate64(int file, off_t length) __attribute__((alias("ftruncate")));
int fallocate64(int file, int mode, off_t from, off_t length) __attribute__((alias("fallocate")));
ssize_t pwrite64(int file, const void *bytes, size_t length, off_t at) __attribute__((alias("pwrite")));
