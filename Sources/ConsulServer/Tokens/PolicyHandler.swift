import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// /v1/acl/: the one policy that exists, and roles and auth methods, of which there are none.
enum PolicyHandler {
    static func list(_ request: Request, on loop: ConsulLoop) throws(StateError) -> Response {
        let index = try TokenHandler.table(loop).firstIndex
        var json = JSONWriter()
        json.beginArray()
        TokenResponses.policy(createIndex: index, withRules: false, to: &json)
        json.endArray()
        return .json(json.bytes, metadata: loop.metadata(index: index))
    }

    static func byID(_ request: Request, on loop: ConsulLoop) throws(StateError) -> Response {
        guard request.method == .get else { return unsupported(request, on: loop) }
        if request.suffix.isEmpty { return .text(400, "Bad request: Missing policy ID") }
        if let error = TokenHandler.invalidID(request.suffixName, of: "policy") { return error }
        return try policy(exists: request.suffixName == TokenDefinition.management, on: loop)
    }

    static func byName(_ request: Request, on loop: ConsulLoop) throws(StateError) -> Response {
        try policy(exists: request.suffixName == BuiltinPolicy.name, on: loop)
    }

    private static func policy(exists: Bool, on loop: ConsulLoop) throws(StateError) -> Response {
        let index = try TokenHandler.table(loop).firstIndex
        guard exists else {
            var response = Response.text(404, ErrorTexts.missingPolicy)
            response.head.metadata = loop.metadata(index: index)
            return response
        }
        var json = JSONWriter()
        TokenResponses.policy(createIndex: index, withRules: true, to: &json)
        return .json(json.bytes, metadata: loop.metadata(index: index))
    }

    static func emptyList(_ request: Request, on loop: ConsulLoop) -> Response {
        .json(Array("[]".utf8), metadata: loop.metadata(index: 1))
    }

    static func unsupported(_ request: Request, on loop: ConsulLoop) -> Response {
        let text = "Roost does not support custom ACL policies, roles or auth methods; use "
        return .text(501, text + "the policy \(BuiltinPolicy.name)")
    }
}
