import AsyncHTTPClient
import Foundation
import Testing

@testable import RoostClient

/// With the default TTL of 15 s, a session is trusted for 13.5 s and renewed every 3.375 s.
@Suite(.timeLimit(.minutes(5))) struct ScopeTests {
    let cluster = ScriptedCluster()
    let roost: Roost
    let started = Trigger()
    let cancelled = Trigger()
    let mayEnd = Trigger()

    init() throws { roost = try cluster.client() }

    /// A body that notices its cancellation, but ends only when the test lets it.
    func work() async {
        await withTaskCancellationHandler {
            started.fire()
            await Task { await mayEnd.wait() }.value
        } onCancel: {
            cancelled.fire()
        }
    }

    func held(by session: String) -> String {
        listing(record("l/.lock", index: 7, flags: MutexRecipe.flags, session: session))
    }

    func create(_ session: String = "s") async throws {
        let creation = try await cluster.call("session/create")
        #expect(creation.body.contains(#""LockDelay":"15s""#))
        creation.reply(#"{"ID":"\#(session)"}"#)
    }

    func grant(_ session: String = "s") async throws {
        try await create(session)
        try await cluster.call("GET").reply("", status: 404)
        try await cluster.call("acquire=\(session)").reply()
        try await cluster.call("GET").reply(held(by: session), index: 7)
    }

    func release(_ session: String = "s") async throws {
        try await cluster.call("release=\(session)").reply()
        try await cluster.call("destroy/\(session)").reply()
        try await cluster.call("GET").reply("", status: 404)
    }

    func hold() async throws -> Task<Void, any Error> {
        let scope = Task { try await roost.withLock("l") { _ in await work() } }
        try await grant()
        await started.wait()
        return scope
    }

    @Test @MainActor func `a body runs on its caller's actor, and gets the fence`() async throws {
        let scope = Task {
            var fence: UInt64 = 0
            try await roost.withLock("l") { lock in
                MainActor.assertIsolated()
                fence = lock.fence
            }
            return fence
        }
        try await grant()
        try await release()
        #expect(try await scope.value == 7)
        #expect(cluster.isIdle)
    }

    @Test func `the deadline counts from before a renewal was sent`() async throws {
        let scope = try await hold()
        try await cluster.fire(at: 3_375)
        let renewal = try await cluster.call("renew/s")
        cluster.jump(to: .seconds(4))
        renewal.reply("[{}]")
        try await cluster.fire(at: 6_750)
        try await cluster.call("renew/s")
        #expect(!cancelled.hasFired)
        try await cluster.fire(at: 3_375 + 13_500)
        await cancelled.wait()
        mayEnd.fire()
        try await release()
        #expect(await scope.failure?.code == .lockLost)
    }

    @Test func `a cancelled body keeps its lock until it ends, past a hanging server`() async throws
    {
        let scope = try await hold()
        scope.cancel()
        await cancelled.wait()
        try await cluster.fire(at: 3_375)
        try await cluster.call("http://a/v1/session/renew/s")
        try await cluster.fire(at: 4_375)
        try await cluster.call("http://b/v1/session/renew/s").reply("[{}]")
        #expect(!cluster.waiting.contains { $0.hasPrefix("PUT") })
        mayEnd.fire()
        try await release()
        try await scope.value
        #expect(cluster.isIdle)
    }

    @Test func `a paused process knows of its loss before any timer fires`() async throws {
        let scope = Task {
            try await roost.withLock("l") { lock in
                #expect(lock.isHeld)
                cluster.jump(to: .seconds(14))
                #expect(!lock.isHeld)
            }
        }
        try await grant()
        try await release()
        #expect(await scope.failure?.code == .lockLost)
    }

    @Test func `a leader whose key is deleted stands again with a new session`() async throws {
        let scope = Task { try await roost.whileLeading("l", as: "me") { _ in await work() } }
        try await grant()
        await started.wait()
        try await cluster.call("GET").reply("", status: 404)
        await cancelled.wait()
        mayEnd.fire()
        try await release()
        try await grant("t")
        try await release("t")
        try await scope.value
    }

    @Test func `a contender whose session has ended waits with another`() async throws {
        let scope = Task { try await roost.withLock("l") { $0.session.id } }
        try await create()
        try await cluster.call("GET").reply("", status: 404)
        try await cluster.call("acquire=s").fail(.remoteConnectionClosed)
        try await cluster.call("acquire=s").reply(#"invalid session "s""#, status: 500)
        try await release()
        try await cluster.endPause()
        try await grant("t")
        try await release("t")
        #expect(try await scope.value == "t")
    }

    @Test(arguments: [true, false])
    func `a timeout of zero takes only a free lock`(_ isFree: Bool) async throws {
        let scope = Task { try await roost.withLock("l", timeout: .zero) { _ in } }
        try await cluster.fire(at: 0)
        if isFree {
            try await grant()
        } else {
            try await create()
            try await cluster.call("GET").reply(held(by: "other"))
        }
        try await release()
        #expect(await scope.failure?.code == (isFree ? nil : .timedOut))
    }

    @Test(arguments: [0, 7])
    func `the tasks of one client contend one at a time`(seconds: Int) async throws {
        let first = Task { try await roost.withLock("l") { _ in } }
        try await create()
        try await cluster.call("GET").reply(held(by: "other"))
        try await cluster.call("index=")
        let second = Task { try await roost.withLock("l", timeout: .seconds(seconds)) { _ in } }
        try await cluster.fire(at: seconds * 1_000)
        #expect(await second.failure?.code == .timedOut)
        let third = Task { try await roost.withLock("l") { _ in } }
        first.cancel()
        try await release()
        try await grant("t")
        try await release("t")
        try await third.value
    }

    @Test func `queued tasks do not fail one after another`() async throws {
        let first = Task { try await roost.withLock("l") { _ in } }
        let creation = try await cluster.call("session/create")
        cluster.jump(to: .milliseconds(100))
        var others: [Task<Void, any Error>] = []
        // A task has joined the queue when it has the timer of its first look.
        for time in [4_100, 8_100] {
            others.append(Task { try await roost.withLock("l", timeout: .seconds(600)) { _ in } })
            try await cluster.fire(at: time)
        }
        creation.reply("Permission denied", status: 403)
        let both = [try await cluster.call("create"), try await cluster.call("create")]
        for call in both { call.reply("Permission denied", status: 403) }
        for task in [first] + others { #expect(await task.failure?.code == .denied) }
    }

    @Test func `a silent server does not pass for a lock that is taken`() async throws {
        let roost = try cluster.client(.init(servers: ["a"]))
        let scope = Task { try await roost.withLock("l", timeout: .zero) { _ in } }
        try await cluster.call("session/create")
        for time in [0, 6_000] { try await cluster.fire(at: time) }
        try await cluster.endPause()
        // A balancer could lead this second attempt to another server.
        try await cluster.call("session/create")
        for time in [8_000, 8_500] { try await cluster.fire(at: time) }
        #expect(await scope.failure?.code == .unavailable)
    }

    @Test func `a session created during a cancellation is destroyed, within a limit`() async throws
    {
        let scope = Task { try await roost.withSession { _ in started.fire() } }
        let creation = try await cluster.call("session/create")
        #expect(creation.body.contains(#""LockDelay":"0s","NodeChecks":[]"#))
        scope.cancel()
        creation.reply(#"{"ID":"s"}"#)
        try await cluster.call("destroy/s")
        try await cluster.fire(at: 2_000)
        await #expect(throws: CancellationError.self) { try await scope.value }
        #expect(!started.hasFired && cluster.isIdle)
    }

    @Test func `a dead holder's place is taken after its delay, with a fence of its own`()
        async throws
    {
        func state(holders: String, index: UInt64) -> String {
            let list = #"{"Limit":2,"Holders":{"x":true,"\#(holders)":true}}"#
            return listing(
                record("l/.lock", list, index: index + 1, flags: SemaphoreRecipe.flags),
                record("l/s", index: index, session: "s"),
                record("l/x", index: 2, session: "x")
            )
        }
        let recipe = LockName("l", limit: 2)
            .recipe(holder: "", delaysPlaces: true, sender: roost.servers, timing: roost.timing)
        let fence = Task { try await recipe.acquire("s") { _ in } }
        try await cluster.call("GET").reply(state(holders: "dead", index: 5))
        let probe = try await cluster.call("txn")
        #expect(probe.body.contains("l/dead") && !probe.body.contains(".lock"))
        probe.reply("{}", status: 409)
        try await cluster.fire(at: 1_000)
        try await cluster.call("GET").reply(state(holders: "dead", index: 5))
        try await cluster.call("txn").reply("{}")
        // The admission happens, but its response is lost.
        try await cluster.call("txn").fail(.remoteConnectionClosed)
        try await cluster.call("txn").reply("{}", status: 409)
        try await cluster.call("GET").reply(state(holders: "s", index: 9))
        #expect(try await fence.value == 9)
    }

    @Test func `an instance follows its heartbeats, and leaves before its body ends`() async throws
    {
        let scope = Task {
            try await roost.withRegistration(.init("web", id: "w", port: 80)) { await work() }
        }
        try await cluster.call("http://a/v1/agent/service/register").reply()
        try await cluster.call("http://a/v1/agent/health/").reply("{}")
        try await cluster.call("http://a/v1/agent/check/pass/service:w").fail(.connectTimeout)
        try await cluster.call("http://b/v1/agent/check/").reply("Unknown check", status: 500)
        try await cluster.call("http://b/v1/agent/service/register").reply()
        await started.wait()
        scope.cancel()
        for server in ["b", "a"] {
            try await cluster.call("http://\(server)/v1/agent/health/").reply("", status: 404)
            try await cluster.call("http://\(server)/v1/agent/service/deregister/w").reply()
        }
        mayEnd.fire()
        try await scope.value
        #expect(cluster.isIdle)
    }

    /// Responds to a read of the instance's checks with another process's registration.
    func registered(in year: Int, output: String = "") async throws {
        let notes = "Registered at \(year)"
        var check = CheckRecord(node: "n", id: "service:w", status: "critical", notes: notes)
        check.output = output
        let body = String(decoding: APIRequest.json(["Checks": [check]]), as: UTF8.self)
        try await cluster.call("health/service/id/w").reply(body, status: 503)
    }

    @Test(arguments: [true, false])
    func `an instance replaces a predecessor, and leaves a successor alone`(_ isHealthy: Bool)
        async throws
    {
        var web = Roost.Registration("web", id: "w", port: 80)
        struct NoDisk: LocalizedError { let errorDescription: String? = "no disk" }
        if !isHealthy { web.healthCheck = { throw NoDisk() } }
        let scope = Task { [web] in try await roost.withRegistration(web) { await work() } }
        let registration = try await cluster.call("register")
        #expect(registration.body.contains(isHealthy ? "passing" : "critical"))
        registration.reply()
        try await registered(in: 1969)
        try await cluster.call("register").reply()
        try await cluster.call(isHealthy ? "pass/" : "fail/service:w?note=no%20disk").reply()
        try await cluster.fire(at: 2_500)
        try await registered(in: 9999)
        try await cluster.fire(at: 5_000)
        // A successor that has crashed is replaced too.
        try await registered(in: 9999, output: "TTL expired")
        try await cluster.call("register").reply()
        try await cluster.call("agent/check/").reply()
        try await cluster.fire(at: 7_500)
        try await cluster.call("health/service/id/w")
        mayEnd.fire()
        // A proxy's error does not show that the instance is still this process's.
        try await cluster.call("health/service/id/w").reply("<html>", status: 503)
        for _ in 0..<2 { try await registered(in: 9999) }
        try await scope.value
        #expect(cluster.isIdle)
    }

    @Test func `a health check that hangs is cancelled, and runs again`() async throws {
        var web = Roost.Registration("web", id: "w", port: 80)
        web.healthCheck = { await Trigger().wait() }
        let scope = Task { [web] in try await roost.withRegistration(web) { await work() } }
        try await cluster.fire(at: 10_000)
        let registration = try await cluster.call("register")
        #expect(registration.body.contains("critical"))
        registration.reply()
        try await cluster.fire(at: 20_000)
        try await cluster.call("health/").reply("{}")
        #expect(try await cluster.call("check/fail/").line.contains("timed%20out"))
        mayEnd.fire()
        try await cluster.call("health/").reply("{}")
        try await cluster.call("deregister").reply()
        try await scope.value
        #expect(cluster.isIdle)
    }

    @Test func `a timeout of zero gets past a silent first server`() async throws {
        let scope = Task { try await roost.withLock("l", timeout: .zero) { _ in } }
        try await cluster.call("http://a/v1/session/create")
        for time in [0, 2_000] { try await cluster.fire(at: time) }
        #expect(!cluster.hasTimer(at: .seconds(2)) && cluster.hasTimer(at: .seconds(4)))
        try await grant()
        try await release()
        try await scope.value
    }

    /// The lock once stayed taken after an outage, until the session's new TTL had passed.
    @Test func `a release that an outage has prevented is made up for`() async throws {
        let scope = try await hold()
        mayEnd.fire()
        let failing = try await cluster.call("release=s")
        cluster.jump(to: .seconds(20))
        failing.fail(.connectTimeout)
        try await scope.value
        try await cluster.fire(at: 21_000)
        let again = try await cluster.call("release=s")
        cluster.jump(to: .seconds(40))
        again.fail(.connectTimeout)
        try await cluster.fire(at: 41_000)
        try await release()
        withExtendedLifetime(roost) {}
    }

    @Test func `a contender first ends its client's abandoned session`() async throws {
        let first = try await hold()
        first.cancel()
        mayEnd.fire()
        try await cluster.call("release=s")
        try await cluster.fire(at: 2_000)
        try await first.value
        #expect(cluster.isIdle)
        let second = Task { try await roost.withLock("l") { _ in } }
        try await create("t")
        try await release("s")
        try await cluster.call("GET").reply(held(by: "t"), index: 7)
        try await release("t")
        try await second.value
        #expect(cluster.isIdle)
    }

    @Test(arguments: [true, false])
    func `only a living holder pins a semaphore's limit`(_ isAlive: Bool) async throws {
        let list = record(
            "l/.lock",
            #"{"Limit":2,"Holders":{"x":true}}"#,
            index: 3,
            flags: SemaphoreRecipe.flags
        )
        func read() async throws {
            let state =
                isAlive ? listing(list, record("l/x", index: 2, session: "x")) : listing(list)
            for _ in 0..<2 { try await cluster.call("GET").reply(state) }
        }
        let scope = Task { try await roost.withLock("l") { _ in } }
        try await create()
        try await read()
        if !isAlive {
            // The holder's lock-delay has not passed yet.
            try await cluster.call("txn").reply("{}", status: 409)
            try await cluster.fire(at: 1_000)
            try await read()
            try await cluster.call("txn").reply("{}")
            let deletion = try await cluster.call("txn")
            #expect(deletion.body.contains(#""Index":3,"Key":"l/.lock""#))
            deletion.reply("{}")
            try await cluster.call("GET").reply(held(by: "s"), index: 7)
        }
        try await release()
        #expect(await scope.failure?.code == (isAlive ? .conflict : nil))
    }
}
