import CGSSAPI
import Glibc
import ZooKeeperAuth

/// The functions of MIT's library. It stays loaded until the process ends.
@safe struct GSSLibrary: Sendable {
    let importName: GSSImportName
    let displayName: GSSDisplayName
    let acquireFrom: GSSAcquireFrom
    let accept: GSSAccept
    let wrap: GSSWrap
    let unwrap: GSSUnwrap
    let releaseName: GSSRelease
    let releaseCredentials: GSSRelease
    let deleteContext: GSSDeleteContext
    private let displayStatus: GSSDisplayStatus
    private let releaseBuffer: GSSReleaseBuffer
    /// Addresses of constants: two kinds of names, and the set with Kerberos as its one mechanism.
    let principalNameType: UInt
    let serviceNameType: UInt
    let kerberosOnly: UInt
    let defaultRealm: String

    init(named name: String) throws(AuthenticationError) {
        let advice = "Kerberos needs \(name); install it (Debian: libgssapi-krb5-2)"
        guard let handle = unsafe dlopen(name, RTLD_NOW | RTLD_LOCAL) else {
            throw AuthenticationError(advice)
        }
        func symbol<Pointer>(_ name: String) throws(AuthenticationError) -> Pointer {
            guard let address = unsafe dlsym(handle, name) else {
                throw AuthenticationError("\(advice); the installed one lacks \(name)")
            }
            return unsafe unsafeBitCast(address, to: Pointer.self)
        }
        func constant(_ name: String) throws(AuthenticationError) -> UInt {
            let address: UnsafePointer<UInt> = unsafe try symbol(name)
            return unsafe address.pointee
        }
        unsafe importName = try symbol("gss_import_name")
        unsafe displayName = try symbol("gss_display_name")
        unsafe acquireFrom = try symbol("gss_acquire_cred_from")
        unsafe accept = try symbol("gss_accept_sec_context")
        unsafe wrap = try symbol("gss_wrap")
        unsafe unwrap = try symbol("gss_unwrap")
        unsafe releaseName = try symbol("gss_release_name")
        unsafe releaseCredentials = try symbol("gss_release_cred")
        unsafe deleteContext = try symbol("gss_delete_sec_context")
        unsafe displayStatus = try symbol("gss_display_status")
        unsafe releaseBuffer = try symbol("gss_release_buffer")
        principalNameType = try constant("GSS_KRB5_NT_PRINCIPAL_NAME")
        serviceNameType = try constant("GSS_C_NT_HOSTBASED_SERVICE")
        kerberosOnly = try constant("gss_mech_set_krb5")
        defaultRealm = unsafe try Self.defaultRealm(
            open: symbol("krb5_init_context"),
            read: symbol("krb5_get_default_realm"),
            free: symbol("krb5_free_default_realm"),
            close: symbol("krb5_free_context")
        )
    }

    private static func defaultRealm(
        open: KerberosInit,
        read: KerberosDefaultRealm,
        free: KerberosFreeRealm,
        close: KerberosFree
    ) -> String {
        var context: UnsafeMutableRawPointer?
        guard unsafe open(&context) == 0 else { return "" }
        defer { unsafe close(context) }
        var realm: UnsafeMutablePointer<CChar>?
        guard unsafe read(context, &realm) == 0, let text = unsafe realm else { return "" }
        defer { unsafe free(context, text) }
        return unsafe String(cString: text)
    }

    /// Makes a call that reads `input` and fills a buffer.
    /// - Returns: whether the call asks for another token, and the buffer's bytes.
    func call(
        input: [UInt8] = [],
        _ body: (_ minor: inout UInt32, _ input: inout GSSBuffer, _ output: inout GSSBuffer) ->
            UInt32
    ) throws(AuthenticationError) -> (continues: Bool, output: [UInt8]) {
        var (minor, bytes) = (UInt32(0), input)
        var output = unsafe GSSBuffer()
        let major = unsafe bytes.withUnsafeMutableBytes { raw in
            var input = unsafe GSSBuffer(length: raw.count, value: raw.baseAddress)
            return unsafe body(&minor, &input, &output)
        }
        let result = unsafe take(&output)
        // 0 is GSS_S_COMPLETE, 1 GSS_S_CONTINUE_NEEDED. Higher bits also report replayed tokens.
        guard major <= 1 else { throw AuthenticationError(text(major: major, minor: minor)) }
        return (major == 1, result)
    }

    private func take(_ buffer: inout GSSBuffer) -> [UInt8] {
        let bytes = unsafe Array(UnsafeRawBufferPointer(start: buffer.value, count: buffer.length))
        var minor: UInt32 = 0
        _ = unsafe releaseBuffer(&minor, &buffer)
        return bytes
    }

    /// The mechanism's message if it has one, since the general one is mostly "Unspecified
    /// failure".
    private func text(major: UInt32, minor: UInt32) -> String {
        let (status, type): (UInt32, Int32) = minor == 0 ? (major, 1) : (minor, 2)
        var (ignored, more) = (UInt32(0), UInt32(0))
        var buffer = unsafe GSSBuffer()
        _ = unsafe displayStatus(&ignored, status, type, nil, &more, &buffer)
        return String(decoding: unsafe take(&buffer), as: UTF8.self)
    }
}
