import ConsulACL
import ConsulServer
import HTTP
import NIOCore
import StateMachine
import WebConsole

// swift-format-ignore
/// The endpoints of Roost's own API, one row each; see `Route`.
enum RoostRoutes {
    static func all(settings: ZnodeSettings, handler: NIOLoopBound<ChangeHandler>) -> [Route] {
        [changes(handler), znodes(settings), sessions(settings), others].flatMap { $0 }
    }

    private static func changes(_ handler: NIOLoopBound<ChangeHandler>) -> [Route] {
        [
            Route(["/v1/roost/changes"], methods: .get, needs: .rows(of: .key),
                decode: StreamRequest.init,
                handler: { wanted, request, loop throws(StateError) in
                    try handler.value.follow(wanted, request, on: loop)
                }),
            Route(["/v1/roost/history"], methods: .get, needs: .rows(of: .key),
                decode: HistoryRequest.init,
                handler: { wanted, request, loop throws(StateError) in
                    try handler.value.search(wanted, request, on: loop)
                }),
        ]
    }

    private static func znodes(_ settings: ZnodeSettings) -> [Route] {
        let znodes = ZnodeHandler(settings: settings)
        return [
            Route(["/v1/roost/znodes"], methods: .get, needs: .read(.operator),
                flags: .ignoresDefaultPolicy, respond: znodes.page),
            Route(["/v1/roost/znode"], methods: [.get, .put, .delete, .post],
                needs: .readOrWrite(.operator), flags: .ignoresDefaultPolicy, body: .znode,
                decode: znodes.decode, handler: ZnodeHandler.handle),
            Route(["/v1/roost/znode/children"], methods: .get, needs: .read(.operator),
                flags: [.ignoresDefaultPolicy, .refusesFilter], decode: znodes.decodeRead,
                handler: { read, request, loop throws(StateError) in
                    try read.children(for: request, on: loop)
                }),
        ]
    }

    private static func sessions(_ settings: ZnodeSettings) -> [Route] {
        let need = Need<SessionPages>.decoded { pages, request, _ throws(StateError) in
            pages.requirement(of: request)
        }
        let decode: Route.Decoder<SessionPages> = { request, loop throws(Response) in
            try SessionPages(request, settings: settings, on: loop)
        }
        return [
            Route(["/v1/roost/sessions"], methods: .get, needs: need,
                flags: .refusesFilter, decode: decode,
                handler: { pages, request, loop throws(StateError) in
                    try pages.sessions(for: request, on: loop)
                }),
            Route(["/v1/roost/sessions/held"], methods: .get, needs: need,
                flags: .refusesFilter, decode: decode,
                handler: { pages, request, loop throws(StateError) in
                    try pages.held(for: request, on: loop)
                }),
            Route(["/v1/roost/locks"], methods: .get, needs: need,
                flags: .refusesFilter, decode: decode,
                handler: { pages, request, loop throws(StateError) in
                    try pages.locks(for: request, on: loop)
                }),
        ]
    }

    private static let others: [Route] = [
        Route(["/v1/roost/keys"], needs: .decoded(KeyPage.requirement),
            flags: [.readOptions, .refusesFilter], query: KeyPage.decode),
        Route(["/v1/roost/openapi.json"], methods: .get, needs: .nothing,
            flags: [.local, .stateless],
            respond: { _, _ throws(StateError) in Response.json(APIDescription.json) }),
        Route(["/v1/roost/overview"], methods: .get, needs: .read(.operator),
            flags: .admin,
            handler: { (_: Request, _: ConsulLoop) throws(StateError) in .overview }),
        page("/v1/roost/services", of: .services),
        page("/v1/roost/nodes", of: .nodes),
        page("/v1/roost/instances", of: .instances),
        page("/v1/roost/checks", of: .checks),
    ]

    private static func page(_ path: String, of rows: CatalogPage.Rows) -> Route {
        Route(
            [path],
            methods: .get,
            needs: .rows(of: rows == .services ? .service : .node),
            flags: [.catalogRead, .refusesFilter],
            decode: { (request: Request, loop: ConsulLoop) throws(Response) in
                let page = try CatalogPage(rows, request.parameters)
                return try SurveyRequest.page(page, for: request, on: loop)
            },
            handler: SurveyRequest.handle
        )
    }
}
