#ifndef ROOST_CFILESYSTEM_SHIM_H
#define ROOST_CFILESYSTEM_SHIM_H
// What Swift's Glibc module lacks.
#include <errno.h>
#include <linux/falloc.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/vfs.h>

// Not by sys/ioctl.h, whose other declarations would then belong to this module.
extern int ioctl(int, unsigned long, ...);
// Declared by glibc only with _GNU_SOURCE.
extern int fallocate(int, int, long, long);
extern int syncfs(int);

// 1 if a file has the attribute C of chattr(1), 0 if not; -1 and errno.
static inline int cfilesystem_is_in_place(int file) {
    int flags = 0;
    return ioctl(file, FS_IOC_GETFLAGS, &flags) ? -1 : (flags & FS_NOCOW_FL) != 0;
}

// Sets that attribute, which excludes compression; -1 and errno.
static inline int cfilesystem_keep_in_place(int file) {
    int flags = 0;
    if (ioctl(file, FS_IOC_SETFLAGS, &flags)) return -1;
    flags = FS_NOCOW_FL;
    return ioctl(file, FS_IOC_SETFLAGS, &flags);
}

// The end of the blocks that a file has from `start` on, without a hole; -1 and errno where the
// file system does not tell.
static inline long long cfilesystem_allocated_end(int file, long long start) {
    enum { count = 64 };
    char memory[sizeof(struct fiemap) + count * sizeof(struct fiemap_extent)];
    struct fiemap *map = (struct fiemap *)memory;
    unsigned long long end = (unsigned long long)start;
    for (;;) {
        memset(memory, 0, sizeof memory);
        map->fm_start = end;
        map->fm_length = FIEMAP_MAX_OFFSET - end;
        map->fm_extent_count = count;
        if (ioctl(file, FS_IOC_FIEMAP, map)) return -1;
        unsigned long long before = end;
        for (unsigned place = 0; place < map->fm_mapped_extents; place++) {
            const struct fiemap_extent *extent = &map->fm_extents[place];
            if (extent->fe_logical > end) return (long long)end;
            end = extent->fe_logical + extent->fe_length;
            if (extent->fe_flags & FIEMAP_EXTENT_LAST) return (long long)end;
        }
        if (end == before) return (long long)end;
    }
}
#endif
