/* LD_PRELOAD shim that records a process's disk and socket I/O and injects crashes and I/O errors.
 *
 * Inactive until `watch_begin` is called, or the process starts with WATCH_FOLDER and WATCH_KILL set. Operations are
 * logged after they complete; SIGKILL is delivered just before the chosen one. Crash points are fsyncs, renames,
 * truncations, removals and sends. Writes are counted separately because they are so frequent. `watch_fail_at` makes
 * one read, write, fsync or rename fail with EIO instead.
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

static char directory[PATH_MAX];
static size_t directory_length;
static int log_fd = -1;
static int with_data, fail_at, io_calls;
static long kill_at, kill_write, crash_points, writes;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

#define REAL(name, type, ...)                                    \
    static type (*real)(__VA_ARGS__);                            \
    if (!real) real = (type(*)(__VA_ARGS__))dlsym(RTLD_NEXT, name)

static void write_log(const void *data, size_t size) {
    while (size > 0) {
        ssize_t written = syscall(SYS_write, log_fd, data, size);
        if (written <= 0) abort();
        data = (const char *)data + written;
        size -= written;
    }
}

/* Append a log record: operation, file offset, path and data. */
static void log_event(char kind, int64_t offset, const char *path, const void *data, uint32_t size) {
    if (log_fd < 0) return;
    pthread_mutex_lock(&lock);
    char header[17];
    uint32_t length = strlen(path);
    header[0] = kind;
    memcpy(header + 1, &offset, 8);
    memcpy(header + 9, &length, 4);
    memcpy(header + 13, &size, 4);
    write_log(header, sizeof header);
    write_log(path, length);
    if (size) write_log(data, size);
    pthread_mutex_unlock(&lock);
}

static void count_or_kill(long *counter, long kill_index) {
    if (__atomic_add_fetch(counter, 1, __ATOMIC_SEQ_CST) == kill_index) syscall(SYS_kill, getpid(), SIGKILL);
}

static void crash_point(void) { count_or_kill(&crash_points, kill_at); }

static int inject_error(void) {
    if (__atomic_add_fetch(&io_calls, 1, __ATOMIC_SEQ_CST) != fail_at) return 0;
    errno = EIO;
    return 1;
}

/* Return whether `fd` is in the watched directory, and store its relative path in `path`. */
static int is_watched(int fd, char *path) {
    if (!directory_length || fd == log_fd) return 0;
    char link[40], full[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, full, sizeof full - 1);
    if (length < (ssize_t)directory_length || memcmp(full, directory, directory_length)) return 0;
    full[length] = 0;
    if (full[directory_length] && full[directory_length] != '/') return 0;
    strcpy(path, full[directory_length] ? full + directory_length + 1 : "");
    return !strstr(path, "-shm") && !strstr(path, " (deleted)");
}

static const char *relative_path(const char *path) {
    if (!directory_length || strncmp(path, directory, directory_length) || path[directory_length] != '/') return NULL;
    return path + directory_length + 1;
}

/* Control interface, called through ctypes. */

void watch_begin(const char *root, const char *log, int data, long kill_index, long kill_write_index) {
    directory_length = 0;
    if (log_fd >= 0) syscall(SYS_close, log_fd);
    log_fd = *log ? syscall(SYS_openat, AT_FDCWD, log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600) : -1;
    strncpy(directory, root, sizeof directory - 1);
    with_data = data;
    kill_at = kill_index;
    kill_write = kill_write_index;
    crash_points = writes = 0;
    directory_length = strlen(directory);
}

int watch_fail_at(int call_index) {
    fail_at = call_index;
    return __atomic_exchange_n(&io_calls, 0, __ATOMIC_SEQ_CST);
}

long watch_seen(void) { return crash_points; }
long watch_writes(void) { return writes; }

/* Insert a marker into the log, ordered with the writes. */
void watch_mark(const char *text) { log_event('m', 0, text, NULL, 0); }

/* Count an outgoing message as a crash point. */
void watch_send(void) { crash_point(); }

__attribute__((constructor)) static void init_from_environment(void) {
    const char *root = getenv("WATCH_FOLDER"), *kill_index = getenv("WATCH_KILL"), *log = getenv("WATCH_LOG");
    if (root && kill_index) watch_begin(root, log ? log : "", 0, atol(kill_index), 0);
    unsetenv("WATCH_FOLDER"); /* do not watch child processes */
}

/* File system calls. */

static int intercept_sync(int fd, int (*real)(int)) {
    char path[PATH_MAX];
    int watched = is_watched(fd, path);
    if (watched) crash_point();
    if (watched && inject_error()) return -1;
    int result = real(fd);
    if (watched && !result) log_event('s', 0, path, NULL, 0);
    return result;
}

int fsync(int fd) {
    REAL("fsync", int, int);
    return intercept_sync(fd, real);
}

int fdatasync(int fd) {
    REAL("fdatasync", int, int);
    return intercept_sync(fd, real);
}

/* Write `data` at `offset`, or at the current file position if `offset` is -1. */
static ssize_t intercept_write(int fd, const void *data, size_t size, off64_t offset) {
    REAL("pwrite64", ssize_t, int, const void *, size_t, off64_t);
    char path[PATH_MAX];
    int watched = is_watched(fd, path);
    if (watched) count_or_kill(&writes, kill_write);
    if (watched && inject_error()) return -1;
    if (offset < 0) {
        ssize_t result = syscall(SYS_write, fd, data, size);
        if (watched && with_data && result > 0) log_event('w', lseek(fd, 0, SEEK_CUR) - result, path, data, result);
        return result;
    }
    ssize_t result = real(fd, data, size, offset);
    if (watched && with_data && result > 0) log_event('w', offset, path, data, result);
    return result;
}

ssize_t pwrite64(int fd, const void *data, size_t size, off64_t offset) { return intercept_write(fd, data, size, offset); }
ssize_t pwrite(int fd, const void *data, size_t size, off_t offset) { return intercept_write(fd, data, size, offset); }
ssize_t write(int fd, const void *data, size_t size) { return intercept_write(fd, data, size, -1); }

ssize_t pread64(int fd, void *data, size_t size, off64_t offset) {
    REAL("pread64", ssize_t, int, void *, size_t, off64_t);
    char path[PATH_MAX];
    return is_watched(fd, path) && inject_error() ? -1 : real(fd, data, size, offset);
}

int ftruncate64(int fd, off64_t size) {
    REAL("ftruncate64", int, int, off64_t);
    char path[PATH_MAX];
    int watched = is_watched(fd, path);
    if (watched) crash_point();
    int result = real(fd, size);
    if (watched && !result) log_event('t', size, path, NULL, 0);
    return result;
}

int ftruncate(int fd, off_t size) { return ftruncate64(fd, size); }

int rename(const char *old, const char *new) {
    REAL("rename", int, const char *, const char *);
    const char *from = relative_path(old), *to = relative_path(new);
    if (from && to) crash_point();
    if (from && to && inject_error()) return -1;
    int result = real(old, new);
    if (from && to && !result) log_event('r', 0, from, to, strlen(to));
    return result;
}

int mkdir(const char *path, mode_t mode) {
    REAL("mkdir", int, const char *, mode_t);
    const char *relative = relative_path(path);
    if (relative) crash_point();
    int result = real(path, mode);
    if (relative && !result) log_event('d', 0, relative, NULL, 0);
    return result;
}

int unlink(const char *path) {
    REAL("unlink", int, const char *);
    const char *relative = relative_path(path);
    if (relative) crash_point();
    int result = real(path);
    if (relative && !result) log_event('u', 0, relative, NULL, 0);
    return result;
}

/* Socket calls. */

static int is_connected_socket(int fd) {
    struct sockaddr_storage peer;
    socklen_t size = sizeof peer;
    return directory_length && !getpeername(fd, (struct sockaddr *)&peer, &size) && peer.ss_family != AF_UNSPEC;
}

ssize_t send(int fd, const void *data, size_t size, int flags) {
    REAL("send", ssize_t, int, const void *, size_t, int);
    if (is_connected_socket(fd)) crash_point();
    return real(fd, data, size, flags);
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags) {
    REAL("sendmsg", ssize_t, int, const struct msghdr *, int);
    if (is_connected_socket(fd)) crash_point();
    return real(fd, message, flags);
}
