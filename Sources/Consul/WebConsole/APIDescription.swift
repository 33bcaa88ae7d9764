import CWebConsole

/// The OpenAPI description of Roost's own routes: `openapi.json` of CWebConsole.
package enum APIDescription {
    package static let json = (0..<api_description_size()).map { api_description_byte($0) }
}
