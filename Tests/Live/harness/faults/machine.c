// Makes this machine look like another one.
//
//   MACHINE_PAGE_BYTES    the page size that LMDB is told; its maps are then aligned to this machine's pages only
//   MACHINE_LMDB          the version that LMDB reports, such as 1.0.0
//   MACHINE_FILE_SYSTEM   the magic number of every file system, as in statfs(2)
//   MACHINE_SHORT_WRITES  a file; while it exists, LMDB's large writes end early, as on a full disk
//   MACHINE_FULL_META     a file; while it exists, LMDB's synced writes of a meta page find no space
//   MACHINE_FULL_FRAMES   a file; for each byte, which is then cut off, a write of the log's own lands in part
//                         and finds no space, or a direct read of the log gives zeros
//   MACHINE_NO_FILES      a file; while it exists, accept4 finds no free descriptor
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

static int is_lmdb(void *code) {
    Dl_info caller;
    return dladdr(code, &caller) && strstr(caller.dli_fname, "liblmdb");
}

static int fails(const char *fault, void *code) {
    const char *trigger = getenv(fault);
    return trigger && is_lmdb(code) && access(trigger, F_OK) == 0;
}

static int refuses_frame(int file, void *code) {
    const char *trigger = getenv("MACHINE_FULL_FRAMES");
    struct stat left;
    if (!trigger || stat(trigger, &left) || left.st_size == 0 || is_lmdb(code)) return 0;
    char link[32], path[PATH_MAX] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    if (readlink(link, path, sizeof path - 1) < 0 || !strstr(path, "/wal/data.mdb")) return 0;
    return truncate(trigger, left.st_size - 1) == 0;
}

char *mdb_version(int *major, int *minor, int *patch) {
    char *given = getenv("MACHINE_LMDB");
    if (given && sscanf(given, "%d.%d.%d", major, minor, patch) == 3) return given;
    __typeof__(&mdb_version) real = dlsym(RTLD_NEXT, "mdb_version");
    return real(major, minor, patch);
}

ssize_t pwrite(int file, const void *bytes, size_t count, off_t at) {
    void *caller = __builtin_return_address(0);
    __typeof__(&pwrite) real = dlsym(RTLD_NEXT, "pwrite");
    if (refuses_frame(file, caller)) {
        if (real(file, bytes, count / 2 & ~4095, at) >= 0) errno = ENOSPC;
        return -1;
    }
    if (fails("MACHINE_FULL_META", caller) && fcntl(file, F_GETFL) & O_DSYNC) {
        errno = ENOSPC;
        return -1;
    }
    if (count > 4096 && fails("MACHINE_SHORT_WRITES", caller)) count = 4096;
    return real(file, bytes, count, at);
}

ssize_t pread(int file, void *bytes, size_t count, off_t at) {
    ssize_t got = ((__typeof__(&pread))dlsym(RTLD_NEXT, "pread"))(file, bytes, count, at);
    if (got > 0 && fcntl(file, F_GETFL) & O_DIRECT && refuses_frame(file, __builtin_return_address(0)))
        memset(bytes, 0, got);
    return got;
}

ssize_t writev(int file, const struct iovec *pieces, int count) {
    if (count > 1 && fails("MACHINE_SHORT_WRITES", __builtin_return_address(0))) count = 1;
    return ((__typeof__(&writev))dlsym(RTLD_NEXT, "writev"))(file, pieces, count);
}

int accept4(int socket, __SOCKADDR_ARG address, socklen_t *length, int flags) {
    const char *trigger = getenv("MACHINE_NO_FILES");
    if (trigger && access(trigger, F_OK) == 0) {
        errno = EMFILE;
        return -1;
    }
    return ((__typeof__(&accept4))dlsym(RTLD_NEXT, "accept4"))(socket, address, length, flags);
}

long sysconf(int name) {
    const char *bytes = getenv("MACHINE_PAGE_BYTES");
    if (bytes && name == _SC_PAGESIZE && is_lmdb(__builtin_return_address(0))) return atol(bytes);
    return ((long (*)(int))dlsym(RTLD_NEXT, "sysconf"))(name);
}

// The kernel may choose such an address by itself, with a gap behind the map.
void *mmap(void *address, size_t count, int access, int flags, int file, off_t at) {
    enum { page = 4096, largest_page = 65536, margin = 2 * largest_page };
    int is_moved = !address && file >= 0 && getenv("MACHINE_PAGE_BYTES") && is_lmdb(__builtin_return_address(0));
    if (!is_moved) return mmap64(address, count, access, flags, file, at);
    char *space = mmap64(NULL, count + margin, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (space == MAP_FAILED) return MAP_FAILED;
    size_t before = (page - (size_t)space) % largest_page, used = (count + page - 1) / page * page;
    void *map = mmap64(space + before, count, access, flags | MAP_FIXED, file, at);
    if (before) munmap(space, before);
    munmap(space + before + used, margin - before);
    return map;
}

int statfs(const char *path, struct statfs *found) {
    int code = ((int (*)(const char *, struct statfs *))dlsym(RTLD_NEXT, "statfs"))(path, found);
    const char *magic = getenv("MACHINE_FILE_SYSTEM");
    if (magic && !code) found->f_type = strtol(magic, NULL, 0);
    return code;
}
