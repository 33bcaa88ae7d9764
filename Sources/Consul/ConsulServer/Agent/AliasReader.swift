package import Bytes
package import LogCommands

extension CheckDefinition {
    /// Field 23: the accessor of the token with which an alias of a named node reads the catalog.
    /// Those of a server's files, and those that 0.6.0 registered, have none and read all of it.
    package var aliasReader: ByteString? {
        get { optional[23] }
        set { optional[23] = newValue }
    }
}
