import { createSessionPair, memoryHost } from "@ottla/host";
import { pb, services } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";
import { BrokerSession } from "../server/broker-session.ts";
import { RoundTrips } from "../server/round-trips.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { BrokerWatch } from "./broker-watch.ts";

test("a broker that comes back while the controllers are too busy to fence it stays live", async () => {
  const host = memoryHost();
  const decisions = new Decisions();
  const { state, environment } = decisions;
  const brokerEpoch = decisions.broker(1, 1);
  const waiting: ((entry: PendingEntry) => void)[] = [];
  const proposer = { decide: (run: (entry: PendingEntry) => void) => void waiting.push(run) };
  const watch = new BrokerWatch({
    host,
    state,
    proposer,
    environment,
    sessionTimeoutMs: 1_000,
    tickMs: 100,
    roundTrips: new RoundTrips(),
    onUnfenced: () => {},
  });
  const pass = async (ms: number): Promise<void> => {
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      await host.clock.advance(100);
      watch.tick(host.clock.monotonicMs());
    }
  };
  const session = (order: number): BrokerSession => {
    const [, accepting] = createSessionPair(services.session, {}, {}, { dialling: "broker 1", accepting: "controller 1" });
    return new BrokerSession(accepting, 1, host.clock, order, () => ({
      committedIndex: 0,
      leaderless: false,
      quorumRoundTripMs: 0,
      wantsProbes: false,
    }));
  };
  const catchUp = (): void => {
    for (const run of waiting.splice(0)) decisions.entry(run);
  };

  watch.onHeartbeat(session(1), brokerEpoch, 0);
  await pass(1_000);
  watch.onHeartbeat(session(2), brokerEpoch, 0);
  catchUp();
  expect(state.brokers.get(1)?.fenced).toBe(false);
  await pass(1_000);
  catchUp();
  expect(state.brokers.get(1)?.fenced).toBe(true);
});

test("a killed broker whose listener outlives its session by a moment is fenced without the session timeout", async () => {
  const host = memoryHost();
  const decisions = new Decisions();
  const { state, environment } = decisions;
  const brokerEpoch = decisions.broker(1, 1);
  const address = { host: host.network.hostName, port: 9095 };
  const listener = await host.network.listen(address, [], { maxFrameBytes: 1, maxSessions: 1 });
  const endpoints = [{ listener: "NODE", ...address }];
  decisions.entry((entry) => entry.write({ case: "broker", value: pb.BrokerRecord.create({ nodeId: 1, brokerEpoch, endpoints }) }));
  const proposer = { decide: (run: (entry: PendingEntry) => void) => void decisions.entry(run) };
  const timing = { sessionTimeoutMs: 2_500, tickMs: 100, roundTrips: new RoundTrips() };
  const watch = new BrokerWatch({ host, state, proposer, environment, ...timing, onUnfenced: () => {} });
  const [, accepting] = createSessionPair(services.session, {}, {}, { dialling: "broker 1", accepting: "controller 1" }, host.clock);
  const session = new BrokerSession(accepting, 1, host.clock, 1, () => ({
    committedIndex: 0,
    leaderless: false,
    quorumRoundTripMs: 0,
    wantsProbes: false,
  }));
  watch.onHeartbeat(session, brokerEpoch, 0);
  session.close();
  watch.onSessionClosed(session);
  await host.clock.advance(5);
  await host.clock.run(listener.close(0));
  await host.clock.advance(100);
  expect(state.brokers.get(1)?.fenced).toBe(true);
});

test.each([
  ["nearby", 0, 1_000],
  ["distant", 300, 2_800],
])("after an election, a %s broker that opens no session is fenced once it could have opened one", async (_, roundTripMs, expectedMs) => {
  const host = memoryHost();
  const decisions = new Decisions();
  const { state, environment } = decisions;
  const brokerEpoch = decisions.broker(1, 1);
  const endpoints = [{ listener: "NODE", host: host.network.hostName, port: 9095 }];
  await host.network.listen({ host: host.network.hostName, port: 9095 }, [], { maxFrameBytes: 1, maxSessions: 1 });
  decisions.entry((entry) => entry.write({ case: "broker", value: pb.BrokerRecord.create({ nodeId: 1, brokerEpoch, endpoints }) }));
  const roundTrips = new RoundTrips();
  roundTrips.onSessionAccepted(1, { roundTripMs });
  const proposer = { decide: (run: (entry: PendingEntry) => void) => void decisions.entry(run) };
  const watch = new BrokerWatch({
    host,
    state,
    proposer,
    environment,
    sessionTimeoutMs: 2_500,
    tickMs: 100,
    roundTrips,
    onUnfenced: () => {},
  });

  watch.onLeadershipGained();
  let passedMs = 0;
  while (state.brokers.get(1)?.fenced === false && passedMs < 10_000) {
    await host.clock.advance(100);
    passedMs += 100;
    watch.tick(host.clock.monotonicMs());
  }
  expect(passedMs).toBe(expectedMs);
});

test("after an outage of all brokers, none registers before all have left the in-sync replicas together", () => {
  const host = memoryHost();
  const decisions = new Decisions();
  const { state, environment } = decisions;
  for (const nodeId of [1, 2, 3]) decisions.broker(nodeId, nodeId);
  decisions.create({ name: "orders", replicationFactor: 3 });
  const queue: ((entry: PendingEntry) => void)[] = [];
  const proposer = { decide: (run: (entry: PendingEntry) => void) => void queue.push(run) };
  const timing = { sessionTimeoutMs: 2_500, tickMs: 100, roundTrips: new RoundTrips() };
  const watch = new BrokerWatch({ host, state, proposer, environment, ...timing, onUnfenced: () => {} });
  // The controller has no address at which to probe these brokers, so it treats all three as dead immediately.
  watch.onLeadershipGained();
  const eligibleAtRegistration: number[][] = [];
  const register = (): void => {
    if (watch.postpone(1, register)) return;
    for (const { elr } of state.partitions.onBroker(1)) eligibleAtRegistration.push(elr.toSorted((a, b) => a - b));
  };
  register();
  for (const run of queue) decisions.entry(run);
  expect(eligibleAtRegistration).toEqual([[1, 2, 3]]);
});
