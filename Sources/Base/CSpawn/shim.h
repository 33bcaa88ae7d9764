#ifndef ROOST_CSPAWN_SHIM_H
#define ROOST_CSPAWN_SHIM_H
#include <spawn.h>
// glibc declares it only with _GNU_SOURCE, which Swift's Glibc module lacks.
int posix_spawn_file_actions_addclosefrom_np(posix_spawn_file_actions_t *, int);
// Not by malloc.h, whose other declarations would then belong to this module.
int mallopt(int, int);
#define M_ARENA_MAX -8
#endif
