internal import Bytes

// Readable fields of ACL objects, for entries and rows alike. They hold no secret: an auth
// method's config appears only by its length.

extension ACLObjectRecord {
    public var fields: [CommandSummary.Field] {
        switch self {
        case .policy(let record): record.definition.fields
        case .role(let record): record.definition.fields
        case .authMethod(let record): record.definition.fields
        case .bindingRule(let record): record.definition.fields
        }
    }
}

extension ACLCommand {
    /// The command's fields, except those of a token's definition.
    var fields: [CommandSummary.Field] {
        switch self {
        case .writeToken(let command):
            let ttl = command.ttlMilliseconds
            return shown([
                "linkPolicies": joined(command.policies.map(\.text)),
                "linkRoles": joined(command.roles.map(\.text)), "ttl": ttl > 0 ? "\(ttl)ms" : "",
                "new": "\(command.isNew)",
            ])
        case .setPolicy(let policy, let isNew): return fields(of: policy, policy.fields, isNew)
        case .setRole(let role, let policies, let isNew):
            let links = shown(["linkPolicies": joined(policies.map(\.text))])
            return fields(of: role, role.fields + links, isNew)
        case .setAuthMethod(let method, let isNew): return fields(of: method, method.fields, isNew)
        case .setBindingRule(let rule, let isNew): return fields(of: rule, rule.fields, isNew)
        case .delete(let kind, let id): return shown(["object": "\(kind)", "id": id.text])
        case .reapTokens: return shown(["object": "expiredTokens"])
        case .conditional(let update, let index): return update.fields + shown(["cas": "\(index)"])
        }
    }

    private func fields(
        of object: some ACLObject,
        _ own: [CommandSummary.Field],
        _ isNew: Bool
    ) -> [CommandSummary.Field] {
        shown(["id": object.id.text]) + own + shown(["new": "\(isNew)"])
    }
}

extension TokenDefinition {
    /// The fields that level 3 added to tokens.
    public var laterFields: [CommandSummary.Field] {
        let links = self.links
        return shown([
            "roles": joined(links.roles), "identities": joined(identities: links.identities),
            "expiresAt": expiresAt.map { "\($0)" } ?? "", "authMethod": authMethod.text,
        ])
    }
}

extension PolicyDefinition {
    fileprivate var fields: [CommandSummary.Field] {
        shown([
            "policyName": name.text, "description": description.text,
            "datacenters": joined(datacenters), "rules": text.text,
        ])
    }
}

extension RoleDefinition {
    fileprivate var fields: [CommandSummary.Field] {
        shown([
            "roleName": name.text, "description": description.text, "policies": joined(policies),
            "identities": joined(identities: identities),
        ])
    }
}

extension AuthMethodDefinition {
    fileprivate var fields: [CommandSummary.Field] {
        shown([
            "type": type.text, "description": description.text,
            "configBytes": "\(config.bytes.count)",
        ])
    }
}

extension BindingRuleDefinition {
    fileprivate var fields: [CommandSummary.Field] {
        shown([
            "authMethod": authMethod.text, "description": description.text,
            "selector": selector.text, "bindType": bindType.text, "bindName": bindName.text,
            "bindVars": bindVars.text,
        ])
    }
}

/// Makes fields of the pairs whose values are not empty.
private func shown(_ fields: KeyValuePairs<String, String>) -> [CommandSummary.Field] {
    fields.filter { !$0.value.isEmpty }.map { CommandSummary.Field($0.key, $0.value) }
}

private func joined(_ texts: [ByteString]) -> String { texts.map(\.text).joined(separator: ",") }

private func joined(identities: [ACLIdentity]) -> String {
    identities.map { "\($0.kindName):\($0.name)" }.joined(separator: ",")
}
