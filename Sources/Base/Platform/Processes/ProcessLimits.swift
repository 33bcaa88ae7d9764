internal import Glibc

extension SystemIdentity {
    /// Limit of this process's virtual memory (`ulimit -v`); nil if there is none.
    public static func addressSpaceBytesMax() -> Int? {
        var limit = rlimit()
        let kind = __rlimit_resource_t(RLIMIT_AS.rawValue)
        guard unsafe getrlimit(kind, &limit) == 0 else { return nil }
        // RLIM_INFINITY is above Int.max.
        return Int(exactly: limit.rlim_cur)
    }

    /// Raises the soft limit of open files to `count`, or as far as the hard limit allows.
    public static func raiseOpenFilesMax(to count: Int) {
        var limit = rlimit()
        let kind = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        guard unsafe getrlimit(kind, &limit) == 0 else { return }
        limit.rlim_cur = max(limit.rlim_cur, min(limit.rlim_max, rlim_t(count)))
        // If it fails the old limit holds, and is reported when it is reached.
        unsafe _ = setrlimit(kind, &limit)
    }

    /// The descriptor that the next file would get, which is the lowest free one; nil if the
    /// process or the system has no more.
    public static func nextDescriptor() -> Int? {
        let descriptor = unsafe open("/", O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return errno == EMFILE || errno == ENFILE ? nil : 0 }
        close(descriptor)
        return Int(descriptor)
    }
}
