/* Sees what a process does to the disk and to its lines, writes it down, and may end it there.
 *
 * Loaded with LD_PRELOAD. Quiet until `watch_begin`, or until the process starts with WATCH_FOLDER and WATCH_KILL.
 * Each thing is logged after it has happened; the end (SIGKILL) comes instead of the chosen one. Points are fsyncs,
 * renames, truncations, removals and sends; writes are counted apart, since there are so many. With `watch_fail_at`
 * one read, write, fsync or rename is answered with an I/O error instead.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <unistd.h>

static char folder[PATH_MAX];
static size_t folder_length;
static int log_fd = -1;
static int with_data, fail_at, uses;
static long kill_at, kill_write, seen, writes;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

#define REAL(name, type, ...)                                    \
    static type (*real)(__VA_ARGS__);                            \
    if (!real) real = (type(*)(__VA_ARGS__))dlsym(RTLD_NEXT, name)

static void put(const void *data, size_t size) {
    while (size > 0) {
        ssize_t done = syscall(SYS_write, log_fd, data, size);
        if (done <= 0) abort();
        data = (const char *)data + done;
        size -= done;
    }
}

/* One line of the log: what, where in the file, the file, the bytes. */
static void note(char what, int64_t offset, const char *path, const void *data, uint32_t size) {
    if (log_fd < 0) return;
    pthread_mutex_lock(&lock);
    char head[17];
    uint32_t length = strlen(path);
    head[0] = what;
    memcpy(head + 1, &offset, 8);
    memcpy(head + 9, &length, 4);
    memcpy(head + 13, &size, 4);
    put(head, sizeof head);
    put(path, length);
    if (size) put(data, size);
    pthread_mutex_unlock(&lock);
}

static void count(long *counter, long end) {
    if (__atomic_add_fetch(counter, 1, __ATOMIC_SEQ_CST) == end) syscall(SYS_kill, getpid(), SIGKILL);
}

static void point(void) { count(&seen, kill_at); }

static int fails(void) {
    if (__atomic_add_fetch(&uses, 1, __ATOMIC_SEQ_CST) != fail_at) return 0;
    errno = EIO;
    return 1;
}

/* Whether this is a file of the folder; its path inside it. */
static int is_ours(int fd, char *path) {
    if (!folder_length || fd == log_fd) return 0;
    char link[40], full[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, full, sizeof full - 1);
    if (length < (ssize_t)folder_length || memcmp(full, folder, folder_length)) return 0;
    full[length] = 0;
    if (full[folder_length] && full[folder_length] != '/') return 0;
    strcpy(path, full[folder_length] ? full + folder_length + 1 : "");
    return !strstr(path, "-shm") && !strstr(path, " (deleted)");
}

static const char *inside(const char *path) {
    if (!folder_length || strncmp(path, folder, folder_length) || path[folder_length] != '/') return NULL;
    return path + folder_length + 1;
}

/* ── for the program that watches ── */

void watch_begin(const char *where, const char *log, int data, long end, long end_write) {
    folder_length = 0;
    if (log_fd >= 0) syscall(SYS_close, log_fd);
    log_fd = *log ? syscall(SYS_openat, AT_FDCWD, log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600) : -1;
    strncpy(folder, where, sizeof folder - 1);
    with_data = data;
    kill_at = end;
    kill_write = end_write;
    seen = writes = 0;
    folder_length = strlen(folder);
}

int watch_fail_at(int use) {
    fail_at = use;
    return __atomic_exchange_n(&uses, 0, __ATOMIC_SEQ_CST);
}

long watch_seen(void) { return seen; }
long watch_writes(void) { return writes; }

/* A word of the program itself, in its place between the writes. */
void watch_mark(const char *text) { note('m', 0, text, NULL, 0); }

/* Something leaves the program for another one. */
void watch_send(void) { point(); }

__attribute__((constructor)) static void begin(void) {
    const char *where = getenv("WATCH_FOLDER"), *end = getenv("WATCH_KILL"), *log = getenv("WATCH_LOG");
    if (where && end) watch_begin(where, log ? log : "", 0, atol(end), 0);
    unsetenv("WATCH_FOLDER"); /* for this process, not for its children */
}

/* ── the disk ── */

static int synced(int fd, int (*real)(int)) {
    char path[PATH_MAX];
    int ours = is_ours(fd, path);
    if (ours) point();
    if (ours && fails()) return -1;
    int result = real(fd);
    if (ours && !result) note('s', 0, path, NULL, 0);
    return result;
}

int fsync(int fd) {
    REAL("fsync", int, int);
    return synced(fd, real);
}

int fdatasync(int fd) {
    REAL("fdatasync", int, int);
    return synced(fd, real);
}

/* Writes `data`, at the file's own place where `offset` is -1. */
static ssize_t written(int fd, const void *data, size_t size, off64_t offset) {
    REAL("pwrite64", ssize_t, int, const void *, size_t, off64_t);
    char path[PATH_MAX];
    int ours = is_ours(fd, path);
    if (ours) count(&writes, kill_write);
    if (ours && fails()) return -1;
    if (offset < 0) {
        ssize_t result = syscall(SYS_write, fd, data, size);
        if (ours && with_data && result > 0) note('w', lseek(fd, 0, SEEK_CUR) - result, path, data, result);
        return result;
    }
    ssize_t result = real(fd, data, size, offset);
    if (ours && with_data && result > 0) note('w', offset, path, data, result);
    return result;
}

ssize_t pwrite64(int fd, const void *data, size_t size, off64_t offset) { return written(fd, data, size, offset); }
ssize_t pwrite(int fd, const void *data, size_t size, off_t offset) { return written(fd, data, size, offset); }
ssize_t write(int fd, const void *data, size_t size) { return written(fd, data, size, -1); }

ssize_t pread64(int fd, void *data, size_t size, off64_t offset) {
    REAL("pread64", ssize_t, int, void *, size_t, off64_t);
    char path[PATH_MAX];
    return is_ours(fd, path) && fails() ? -1 : real(fd, data, size, offset);
}

int ftruncate64(int fd, off64_t size) {
    REAL("ftruncate64", int, int, off64_t);
    char path[PATH_MAX];
    int ours = is_ours(fd, path);
    if (ours) point();
    int result = real(fd, size);
    if (ours && !result) note('t', size, path, NULL, 0);
    return result;
}

int ftruncate(int fd, off_t size) { return ftruncate64(fd, size); }

int rename(const char *old, const char *new) {
    REAL("rename", int, const char *, const char *);
    const char *from = inside(old), *to = inside(new);
    if (from && to) point();
    if (from && to && fails()) return -1;
    int result = real(old, new);
    if (from && to && !result) note('r', 0, from, to, strlen(to));
    return result;
}

int mkdir(const char *path, mode_t mode) {
    REAL("mkdir", int, const char *, mode_t);
    const char *made = inside(path);
    if (made) point();
    int result = real(path, mode);
    if (made && !result) note('d', 0, made, NULL, 0);
    return result;
}

int unlink(const char *path) {
    REAL("unlink", int, const char *);
    const char *gone = inside(path);
    if (gone) point();
    int result = real(path);
    if (gone && !result) note('u', 0, gone, NULL, 0);
    return result;
}

/* ── the lines ── */

static int is_line(int fd) {
    struct sockaddr_storage peer;
    socklen_t size = sizeof peer;
    return folder_length && !getpeername(fd, (struct sockaddr *)&peer, &size) && peer.ss_family != AF_UNSPEC;
}

ssize_t send(int fd, const void *data, size_t size, int flags) {
    REAL("send", ssize_t, int, const void *, size_t, int);
    if (is_line(fd)) point();
    return real(fd, data, size, flags);
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags) {
    REAL("sendmsg", ssize_t, int, const struct msghdr *, int);
    if (is_line(fd)) point();
    return real(fd, message, flags);
}
