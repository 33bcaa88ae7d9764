// Preloaded into a server or an agent: makes one of its threads compute for a while.
//
// A thread that meets the text "compute-MILLISECONDS-" computes for that long, once for each time
// that the file $BUSY_TRIGGER is created. The file holds the start of the thread's name. A server
// meets the text in a key that it looks up in LMDB, and an agent in a request for a service.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// After this much processor time the thread lets other processes go first, or sleeps if
// $BUSY_SLEEPS is set. A server takes a loop that sleeps for 5 s for one that waits for its disk.
enum { SELFISH_MILLISECONDS = 1300 };

// An agent handles a request between its first and its last look at the clock after reading it.
enum { LOOKS_BEFORE_WORK = 3 };

// The first and the last of a cursor's operations that look a key up.
enum { MDB_SET = 15, MDB_SET_RANGE = 17 };

static __thread long due_milliseconds, looks_left;

struct value {
    size_t size;
    void *bytes;
};

static long milliseconds(clockid_t clock) {
    struct timespec time;
    syscall(SYS_clock_gettime, clock, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static int is_chosen(void) {
    const char *trigger = getenv("BUSY_TRIGGER");
    char wanted[17] = "", own[17] = "";
    int file = trigger ? open(trigger, O_RDONLY) : -1;
    if (file < 0) return 0;
    ssize_t length = pread(file, wanted, sizeof wanted - 1, 0);
    close(file);
    prctl(PR_GET_NAME, own);
    return length > 0 && strncmp(own, wanted, length) == 0 && unlink(trigger) == 0;
}

// The milliseconds for which this thread is to compute.
static long meet(const char *bytes, size_t size, const char *mark) {
    const char *found = memmem(bytes, size, mark, strlen(mark));
    if (!found || !is_chosen()) return 0;
    long length = 0;
    for (const char *digit = found + strlen(mark); digit < bytes + size && *digit != '-'; digit++)
        length = length * 10 + *digit - '0';
    return length;
}

static void compute(long length) {
    if (length == 0) return;
    long end = milliseconds(CLOCK_MONOTONIC) + length;
    long selfish_end = milliseconds(CLOCK_THREAD_CPUTIME_ID) + SELFISH_MILLISECONDS;
    while (milliseconds(CLOCK_THREAD_CPUTIME_ID) < selfish_end) continue;
    while (milliseconds(CLOCK_MONOTONIC) < end) getenv("BUSY_SLEEPS") ? usleep(10000) : sched_yield();
}

int mdb_get(void *transaction, unsigned table, struct value *key, struct value *value) {
    static int (*real)(void *, unsigned, struct value *, struct value *);
    if (!real) real = dlsym(RTLD_NEXT, "mdb_get");
    compute(meet(key->bytes, key->size, "compute-"));
    return real(transaction, table, key, value);
}

int mdb_cursor_get(void *cursor, struct value *key, struct value *value, int operation) {
    static int (*real)(void *, struct value *, struct value *, int);
    if (!real) real = dlsym(RTLD_NEXT, "mdb_cursor_get");
    if (operation >= MDB_SET && operation <= MDB_SET_RANGE) compute(meet(key->bytes, key->size, "compute-"));
    return real(cursor, key, value, operation);
}

ssize_t read(int file, void *bytes, size_t size) {
    static ssize_t (*real)(int, void *, size_t);
    if (!real) real = dlsym(RTLD_NEXT, "read");
    ssize_t count = real(file, bytes, size);
    long length = count > 0 ? meet(bytes, count, "/agent/service/compute-") : 0;
    if (length > 0) {
        due_milliseconds = length;
        looks_left = LOOKS_BEFORE_WORK;
    }
    return count;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    if (looks_left > 0 && --looks_left == 0) compute(due_milliseconds);
    return real(clock, time);
}
