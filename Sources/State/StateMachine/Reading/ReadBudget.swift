internal import Synchronization

/// The work that one read may take, in steps of about 5 ns. A view that has one counts the rows
/// that it reads; its user adds what is made of them. One thread uses it at a time.
package final class ReadBudget: Hashable, Sendable {
    /// A row takes these, and one for each of its bytes.
    static let stepsPerRow = 100
    /// A row that was deleted since the last merge of the state's buffer.
    static let stepsPerMark = 20

    private let left: Atomic<Int>
    private let isWanted: (@Sendable () -> Bool)?

    /// - Parameter isWanted: once it is false, the budget is exceeded.
    package init(steps: Int, while isWanted: (@Sendable () -> Bool)? = nil) {
        left = Atomic(steps)
        self.isWanted = isWanted
    }

    /// Negative: the read is given up, and what it has made is incomplete.
    package var stepsLeft: Int {
        get { left.load(ordering: .relaxed) }
        set { left.store(newValue, ordering: .relaxed) }
    }

    package var isExceeded: Bool { stepsLeft < 0 }

    /// - Returns: whether the read may go on.
    @discardableResult
    package func take(steps: Int) -> Bool {
        stepsLeft = isWanted?() == false ? -1 : stepsLeft - steps
        return !isExceeded
    }

    package static func == (left: ReadBudget, right: ReadBudget) -> Bool { left === right }

    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}

extension StateView {
    /// Calls `body` with a view that counts its work.
    /// - Returns: nil if the budget is exceeded.
    package func read<Value>(
        within budget: ReadBudget,
        _ body: (borrowing StateView) throws(StateError) -> Value
    ) throws(StateError) -> Value? {
        var view = self
        view.budget = budget
        do throws(StateError) {
            let value = try body(view)
            return budget.isExceeded ? nil : value
        } catch {
            guard budget.isExceeded else { throw error }
            return nil
        }
    }

    /// Counts work against the view's budget, if it has one.
    package func spend(steps: Int) throws(StateError) {
        if budget?.take(steps: steps) == false { throw .overBudget }
    }

    @inline(__always)
    func spend(rowBytes: Int) throws(StateError) {
        if budget != nil { try spend(steps: ReadBudget.stepsPerRow + rowBytes) }
    }
}
