import Foundation
import Platform

/// The command that `consul lock` and `consul watch` run.
enum ChildCommand {
    /// The command to run: a shell with the arguments as one line, or with `-shell=false` the
    /// arguments themselves.
    static func words(of arguments: ArraySlice<String>, flags: GoFlags) -> [[UInt8]] {
        let words = Inheritance.bytes(ofLastArguments: Array(arguments))
        guard flags.isOn("shell", byDefault: true) else { return words }
        let shell = ProcessInfo.processInfo.environment["SHELL"] ?? ""
        let line = Array(words.joined(separator: " ".utf8))
        return [Array((shell.isEmpty ? "/bin/sh" : shell).utf8), Array("-c".utf8), line]
    }

    /// How the command failed, in Go's words; nil for success.
    static func failure(of end: ProcessEnd) -> String? {
        end == .exited(0) ? nil : end.text
    }

    static func failure(starting words: [[UInt8]], _ error: SystemError) -> String {
        let program = String(decoding: words[0], as: UTF8.self)
        let reason = error.isMissing ? "executable file not found in $PATH" : error.text
        return "Error starting handler: exec: \"\(program)\": \(reason)"
    }
}
