import Bytes
import ConsulACL
import ConsulProtocol
import HTTP
import LogCommands
import NIOCore
import StateMachine
import TextFormats

/// Serves /v1/kv/.
enum KeyHandler {
    enum Input {
        case read(QueryRequest)
        case write(Write)
    }

    /// The key is the rest of the request's path, and the value its body.
    struct Write {
        var verb: KeyVerb
        var flags: UInt64 = 0
        var index: UInt64 = 0
        var session: ByteString = ""
    }

    static func decode(_ request: Request, on loop: ConsulLoop) throws(Response) -> Input {
        let options = try QueryRequest.decodeOptions(request, on: loop)
        guard request.suffix.count <= loop.limits.keyBytesMax else {
            throw Response.text(413, "Key of \(request.suffix.count) bytes too large")
        }
        if loop.limits.validatesKeys, let error = KeyRules.validationError(of: request.suffix) {
            throw Response.text(400, error)
        }
        return switch request.method {
        case .get: .read(QueryRequest(query: try decodeGet(request), options: options))
        case .put: .write(try decodePut(request))
        default: .write(try decodeDelete(request))
        }
    }

    static func requirement(
        _ input: Input,
        for request: Request,
        on loop: ConsulLoop
    ) -> Requirement {
        if case .write(let write) = input, write.verb == .deleteTree {
            return .right(AccessRight(.key, .write, below: request.suffixName))
        }
        guard case .read(let read) = input else {
            return .right(AccessRight(.key, .write, on: request.suffixName))
        }
        let right = read.query.subject.requiredRight(loop.settings.tokens)
        return right.map { .right($0) } ?? .rows(of: .key)
    }

    static func handle(_ input: Input, for request: Request, on loop: ConsulLoop) throws(StateError)
        -> HandlerAction
    {
        switch input {
        case .read(let read): read.action(for: request)
        case .write(let write) where write.verb == .deleteTree:
            try TreeDeletion.guarding(
                .propose([encode(write, for: request)], .keyWrite),
                prefixes: [request.suffixName],
                on: loop
            )
        case .write(let write) where write.verb == .lock:
            .propose(
                [encode(write, for: request)],
                try RestoreDelay(locking: [request.suffixName], on: loop)?.responseKind ?? .keyWrite
            )
        case .write(let write): .propose([encode(write, for: request)], .keyWrite)
        }
    }

    private static let missingKey = Response.text(400, "Missing key name")

    private static func decodeGet(_ request: Request) throws(Response) -> StateQuery {
        let parameters = request.parameters
        var query = StateQuery(subject: .key(request.suffixName, raw: false))
        if !parameters.isEmpty {
            if parameters.has("keys") {
                let separator = ByteString(parameters.first("separator"))
                query.subject = .keys(request.suffixName, separator: separator)
            } else if parameters.has("recurse") {
                query.subject = .tree(request.suffixName)
            } else if parameters.has("raw") {
                query.subject = .key(request.suffixName, raw: true)
            }
        }
        if case .key(let key, _) = query.subject, key.bytes.isEmpty { throw missingKey }
        return query
    }

    private static func decodePut(_ request: Request) throws(Response) -> Write {
        if request.suffix.isEmpty { throw missingKey }
        let parameters = request.parameters
        if parameters.isEmpty { return Write(verb: .set) }
        try requireAtMostOne(of: ["cas", "acquire", "release"], in: parameters)
        let flags = parameters.has("flags") ? try number(parameters.first("flags")) : 0
        if parameters.has("cas") {
            let index = try number(parameters.first("cas"))
            return Write(verb: .setIfUnchanged, flags: flags, index: index)
        }
        for (name, verb) in [("acquire", KeyVerb.lock), ("release", .unlock)]
        where parameters.has(name) {
            let session = ByteString(parameters.first(name)).lowercased
            return Write(verb: verb, flags: flags, session: session)
        }
        return Write(verb: .set, flags: flags)
    }

    private static func decodeDelete(_ request: Request) throws(Response) -> Write {
        let parameters = request.parameters
        try requireAtMostOne(of: ["recurse", "cas"], in: parameters)
        if parameters.has("recurse") { return Write(verb: .deleteTree) }
        if request.suffix.isEmpty { throw missingKey }
        guard parameters.has("cas") else { return Write(verb: .delete) }
        return Write(verb: .deleteIfUnchanged, index: try number(parameters.first("cas")))
    }

    private static func number(_ text: String) throws(Response) -> UInt64 {
        try decoded(Strconv.parseUnsigned(text), orStatus: 500)
    }

    private static func requireAtMostOne(
        of names: [String],
        in parameters: QueryParameters
    ) throws(Response) {
        var count = 0
        for name in names where parameters.has(name) { count += 1 }
        if count > 1 { throw Response.text(400, "Conflicting flags: " + parameters.encoded()) }
    }

    private static func encode(_ write: Write, for request: Request) -> [UInt8] {
        let empty: [UInt8] = []
        guard request.method == .put, let body = request.body else {
            return KeyEncoder.encode(
                request.commandHeader,
                write.verb,
                key: request.suffix.rawSpan,
                value: empty.rawSpan,
                flags: write.flags,
                index: write.index,
                session: write.session
            )
        }
        return KeyEncoder.encode(
            request.commandHeader,
            write.verb,
            key: request.suffix.rawSpan,
            value: body.readableBytesSpan,
            flags: write.flags,
            index: write.index,
            session: write.session
        )
    }
}
