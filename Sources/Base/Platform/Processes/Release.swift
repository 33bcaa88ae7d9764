/// The release that this program belongs to.
package enum Release {
    package static var version: String { "0.27.0" }
}
