import Bytes
package import Fairness
package import Listeners

/// What the connections of one event loop share. Use it on that loop only.
package final class ServingLoop {
    package let turns: LoopTurns
    package let requestMemory: AddressBudget
    package let responseMemory: AddressBudget
    package let readMemory: AddressBudget
    package let formatter = BodyFormatter()
    /// Reused for each head of a response.
    var headScratch = ByteWriter()

    package init(
        turns: LoopTurns,
        requestMemory: AddressBudget = .requestMemory,
        responseMemory: AddressBudget = .responseMemory,
        readMemory: AddressBudget = .readMemory
    ) {
        self.turns = turns
        self.readMemory = readMemory
        self.requestMemory = requestMemory
        self.responseMemory = responseMemory
    }
}
