import ConsulACL
import StateMachine
import WebConsole

// swift-format-ignore
/// The endpoints for keys, znodes, sessions and locks by pages, and the description of all of
/// Roost's own; a part of `Routes`.
enum BrowsingRoutes {
    static let all: [Route] = [
        Route(["/v1/roost/keys"], needs: .decoded(KeyPage.requirement),
            flags: [.readOptions, .refusesFilter], query: KeyPage.decode),
        Route(["/v1/roost/znode"], methods: [.get, .put, .delete, .post],
            needs: .readOrWrite(.operator), flags: .ignoresDefaultPolicy, body: .znode,
            decode: ZnodeHandler.decode, handler: ZnodeHandler.handle),
        Route(["/v1/roost/znode/children"], methods: .get, needs: .read(.operator),
            flags: [.ignoresDefaultPolicy, .refusesFilter], decode: ZnodeRead.init(_:on:),
            handler: { read, request, loop throws(StateError) in
                try read.children(for: request, on: loop)
            }),
        Route(["/v1/roost/sessions"], methods: .get, needs: ofSessions,
            flags: .refusesFilter, decode: SessionPages.init(_:on:),
            handler: { pages, request, loop throws(StateError) in
                try pages.sessions(for: request, on: loop)
            }),
        Route(["/v1/roost/sessions/held"], methods: .get, needs: ofSessions,
            flags: .refusesFilter, decode: SessionPages.init(_:on:),
            handler: { pages, request, loop throws(StateError) in
                try pages.held(for: request, on: loop)
            }),
        Route(["/v1/roost/locks"], methods: .get, needs: ofSessions,
            flags: .refusesFilter, decode: SessionPages.init(_:on:),
            handler: { pages, request, loop throws(StateError) in
                try pages.locks(for: request, on: loop)
            }),
        Route(["/v1/roost/openapi.json"], methods: .get, needs: .nothing,
            flags: [.local, .stateless],
            respond: { _, _ throws(StateError) in Response.json(APIDescription.json) }),
    ]

    private static let ofSessions = Need<SessionPages>.decoded {
        pages, request, _ throws(StateError) in pages.requirement(of: request)
    }
}
