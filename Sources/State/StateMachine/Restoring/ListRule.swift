package import LogCommands

/// The access list that a znode gets when its saved data returns, at a restore and at a rewind from
/// a backup. It shows the data to nobody whom the saved list refused, and undoes no narrowing.
package enum ListRule {
    /// - Parameters:
    ///   - present: as from `StateView.presentLists`.
    ///   - choice: counts only if no list is the narrowest.
    /// - Returns: nil if the user must choose.
    package static func list(saved: [ACLEntry], present: [[ACLEntry]], choice: ListChoice?)
        -> [ACLEntry]?
    {
        if let list = narrowest(of: [saved] + present) { return list }
        switch choice {
        case .present: return narrowest(of: present) ?? present.first
        case .snapshot: return saved
        case nil: return nil
        }
    }

    private static func narrowest(of lists: [[ACLEntry]]) -> [ACLEntry]? {
        lists.first { list in lists.allSatisfy { list.grantsNothing(beyond: $0) } }
    }
}
