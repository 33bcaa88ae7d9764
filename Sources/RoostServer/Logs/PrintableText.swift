/// Others' text on its way to a terminal or a text log.
package enum PrintableText {
    /// Escapes control characters, so that the text ends no line and moves no cursor.
    package static func escaping(_ given: String) -> String {
        var text = ""
        for scalar in given.unicodeScalars {
            if scalar.properties.generalCategory == .control {
                text += "\\u{\(String(scalar.value, radix: 16))}"
            } else {
                text.unicodeScalars.append(scalar)
            }
        }
        return text
    }
}
