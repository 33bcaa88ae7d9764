import ConsulACL

// swift-format-ignore
/// The endpoints of auth methods, binding rules and logins; a part of `Routes`.
enum LoginRoutes {
    static let all: [Route] = [
        Route(["/v1/acl/auth-methods"], needs: .read(.acl),
            flags: [.acl, .indexOnDenial, .refusesFilter], query: AuthMethodHandler.list),
        Route(["/v1/acl/auth-method"], methods: .put, needs: .write(.acl),
            flags: [.acl, .writesDefinitions],
            decode: AuthMethodHandler.decode, handler: AuthMethodHandler.handle),
        Route(["/v1/acl/auth-method/"], methods: [.get, .put, .delete], needs: .readOrWrite(.acl),
            flags: [.acl, .indexOnDenial, .writesDefinitions],
            decode: AuthMethodHandler.decode, handler: AuthMethodHandler.handle),
        Route(["/v1/acl/binding-rules"], needs: .read(.acl),
            flags: [.acl, .indexOnDenial, .refusesFilter], query: BindingRuleHandler.list),
        Route(["/v1/acl/binding-rule"], methods: .put, needs: .write(.acl),
            flags: [.acl, .writesDefinitions],
            decode: BindingRuleHandler.decode, handler: BindingRuleHandler.handle),
        Route(["/v1/acl/binding-rule/"], methods: [.get, .put, .delete], needs: .readOrWrite(.acl),
            flags: [.acl, .indexOnDenial, .writesDefinitions],
            decode: BindingRuleHandler.decode, handler: BindingRuleHandler.handle),
        Route(["/v1/acl/login"], methods: .post, needs: .nothing,
            flags: .acl, decode: LoginHandler.decode, handler: LoginHandler.logIn),
        Route(["/v1/acl/logout"], methods: .post, needs: .nothing,
            flags: .acl, handler: LoginHandler.logOut),
    ]
}
