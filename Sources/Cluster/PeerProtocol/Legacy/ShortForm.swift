import LogCommands
import Raft

/// Serves 0.5.0 and 0.6.0, the versions before level 3; it can go when `ClusterLevel.oldest` is 3.
///
/// These versions close a connection at a frame that they do not know, or that is longer than
/// they expect. So a first frame is sent in the form that they know. Its head tells the
/// sender's levels; a newer receiver responds `elaborate`, and gets the full form.
extension PeerFrame {
    package var shortForm: PeerFrame {
        switch self {
        case .hello(var hello):
            hello.credentials = nil
            return .hello(hello)
        case .join(var request):
            request.details = nil
            return .join(request)
        case .introduction(let introduction):
            // Members refuse this address as invalid, and change nothing.
            let server = introduction.server
            return .join(
                JoinRequest(
                    name: server.name,
                    address: server.address + "?",
                    directoryID: server.directoryID
                )
            )
        default: return self
        }
    }

    /// Whether the sender has a full form of this frame.
    package var isShortened: Bool {
        switch self {
        case .hello(let hello): hello.credentials == nil && hello.levels.upperBound >= .three
        case .join(let request): request.details == nil && request.levels.upperBound >= .three
        default: false
        }
    }
}
