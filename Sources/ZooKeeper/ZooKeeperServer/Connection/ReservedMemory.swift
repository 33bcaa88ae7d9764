import Listeners
import NIOCore

/// A connection's share of a budget of bytes. It changes in large steps, so that pipelined requests
/// seldom take the budget's lock.
struct ReservedMemory {
    private let budget: AddressBudget
    private let uncountedBytes: Int
    private(set) var share: AddressBudget.Share?
    /// The bytes that the connection may hold without asking the budget.
    private(set) var bytes: Int

    private static let stepBytes = 64 << 10

    init(of budget: AddressBudget) {
        self.budget = budget
        (uncountedBytes, bytes) = (budget.uncountedMax, budget.uncountedMax)
    }

    var isCounted: Bool { bytes > uncountedBytes }

    /// - Returns: false if the address or the process has no room.
    mutating func grow(
        to needed: Int,
        for address: @autoclosure () -> SocketAddress?,
        from source: @autoclosure () -> AddressBudget.Source = .budgetOrLoan
    ) -> Bool {
        needed <= bytes || hold(needed, for: address(), from: source())
    }

    mutating func shrink(to needed: Int) {
        if isCounted, needed < bytes { _ = hold(needed, for: nil, from: .budget) }
    }

    private mutating func hold(
        _ needed: Int,
        for address: SocketAddress?,
        from source: AddressBudget.Source
    ) -> Bool {
        let rounded = (needed + Self.stepBytes - 1) / Self.stepBytes * Self.stepBytes
        let amount = needed > uncountedBytes ? rounded : uncountedBytes
        guard budget.hold(amount, in: &share, for: address, from: source) else { return false }
        bytes = amount
        return true
    }
}
