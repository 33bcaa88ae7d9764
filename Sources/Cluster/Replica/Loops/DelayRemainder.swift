import Clocks
package import StateMachine

extension ReplicaHandle {
    /// What remains of the minute without locks after a restore. A view must be open.
    ///
    /// A follower's `StampClock` lags after its start until the next entry arrives. Until then it
    /// reports the delay that it would enforce as the leader.
    package func firstDelayRemainder() throws(StateError) -> FirstDelay.Remainder {
        let (steady, wall) = (status.stampTime, clock.wall())
        return try read { view throws(StateError) in
            try view.firstDelayRemainder(
                steadyMilliseconds: steady.stampMilliseconds,
                wallMilliseconds: wall.millisecondsSince1970
            )
        }
    }
}
