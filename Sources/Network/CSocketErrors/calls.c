#define _GNU_SOURCE
#include <errno.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <unistd.h>

// The linker binds these names to libc's functions. Package.swift has the same list.
extern __typeof__(read) __real_read;
extern __typeof__(getsockopt) __real_getsockopt;
extern __typeof__(recvmsg) __real_recvmsg;
extern __typeof__(recvmmsg) __real_recvmmsg;
extern __typeof__(sendmsg) __real_sendmsg;
extern __typeof__(sendmmsg) __real_sendmmsg;

static bool is_socket(int descriptor, int wanted_type) {
    int type;
    socklen_t bytes = sizeof type;
    return __real_getsockopt(descriptor, SOL_SOCKET, SO_TYPE, &type, &bytes) == 0 &&
           type == wanted_type;
}

__attribute__((cold, noinline)) static ssize_t failed_read(int descriptor) {
    if (errno == EINVAL) errno = is_socket(descriptor, SOCK_STREAM) ? EHOSTUNREACH : EINVAL;
    return -1;
}

// A TCP connection that times out reports the last error of its route, and a blackhole route's
// error is EINVAL. NIO takes that for a wrong argument, so it gets an unreachable route's error.
ssize_t __wrap_read(int descriptor, void *buffer, size_t bytes) {
    ssize_t result = __real_read(descriptor, buffer, bytes);
    return result >= 0 ? result : failed_read(descriptor);
}

// This is the error that the thread's next receive reports; its code is 0 if there is none. One is
// enough, because NIO receives from a socket right after it has asked for the socket's error.
static _Thread_local struct {
    int descriptor;
    int code;
} kept;

// When epoll reports an error of a UDP socket, NIO asks for SO_ERROR, which clears the error. After
// ECONNREFUSED and ENOMEM it goes on. After any other answer it receives until a call fails, and
// traps if a call would block instead. The error is therefore kept for that call.
int __wrap_getsockopt(int descriptor, int level, int name, void *value, socklen_t *bytes) {
    int result = __real_getsockopt(descriptor, level, name, value, bytes);
    if (result != 0 || level != SOL_SOCKET || name != SO_ERROR) return result;
    int code = *(int *)value;
    if (code == ECONNREFUSED || code == ENOMEM || !is_socket(descriptor, SOCK_DGRAM)) return 0;
    kept.descriptor = descriptor;
    // The answer is 0 if a send has taken the error since epoll reported it.
    kept.code = code != 0 ? code : EHOSTUNREACH;
    return 0;
}

static bool takes_kept_error(int descriptor) {
    if (kept.code == 0) return false;
    errno = kept.code;
    kept.code = 0;
    return kept.descriptor == descriptor;
}

ssize_t __wrap_recvmsg(int descriptor, struct msghdr *message, int flags) {
    return takes_kept_error(descriptor) ? -1 : __real_recvmsg(descriptor, message, flags);
}

int __wrap_recvmmsg(int descriptor, struct mmsghdr *messages, unsigned count, int flags,
                    struct timespec *timeout) {
    if (takes_kept_error(descriptor)) return -1;
    return __real_recvmmsg(descriptor, messages, count, flags, timeout);
}

// A missing route or a packet filter concerns one recipient, but NIO closes the socket that all
// recipients share. It drops only the datagram if the error is EHOSTUNREACH or EMSGSIZE.
__attribute__((cold, noinline)) static int failed_send(const struct msghdr *message) {
    const struct sockaddr *recipient = message->msg_name;
    if (!recipient || recipient->sa_family == AF_UNIX) return -1;
    bool is_bug = errno == EBADF || errno == EFAULT;
    if (!is_bug && errno != EAGAIN && errno != EINTR && errno != EMSGSIZE) errno = EHOSTUNREACH;
    return -1;
}

ssize_t __wrap_sendmsg(int descriptor, const struct msghdr *message, int flags) {
    ssize_t result = __real_sendmsg(descriptor, message, flags);
    return result >= 0 ? result : failed_send(message);
}

// The call fails only for its first message; a later failure shortens its count.
int __wrap_sendmmsg(int descriptor, struct mmsghdr *messages, unsigned count, int flags) {
    int result = __real_sendmmsg(descriptor, messages, count, flags);
    return result >= 0 || count == 0 ? result : failed_send(&messages->msg_hdr);
}
