import { linkProfiles, type LinkProfile } from "@ottla/host";
import { expect, test } from "vitest";
import { alive, begin, cluster, everywhere, faultOf, fiveVoters, leaderOf, propose, voters, type Node } from "./cluster.test.kit.ts";
import type { LogPosition } from "./raft/index.ts";
import { DIGEST_BYTES } from "./snapshot/facts.ts";

const farLinks = Object.entries({ vpn: linkProfiles.vpn, edge: linkProfiles.edge });
/** The default of controller.heartbeat.interval.ms. */
const options = { heartbeatIntervalMs: 250 };

const sentBytes = ({ sessions }: Node, nodeId: number): number =>
  sessions.filter(({ peer }) => peer.startsWith(`node${nodeId}`)).reduce((sum, { traffic }) => sum + traffic.sentBytes, 0);

/** Stops a follower, and puts a slow link between it and the others for its return. */
function cutOffFollower(nodes: Node[], leader: Node, link: LinkProfile): { nodeId: number; host: Node["host"] } {
  const away = nodes.find((node) => node !== leader)!;
  const { nodeId } = away.quorum;
  away.host.crash();
  for (const { host } of alive(nodes)) host.network.setFault(faultOf(link), `node${nodeId}`);
  const host = away.host.restart();
  host.network.setFault(faultOf(link));
  return { nodeId, host };
}

async function commit(leader: Node, bytes: number): Promise<void> {
  const index = leader.quorum.propose(new Uint8Array(bytes));
  await leader.host.clock.runUntil(() => leader.state.appliedIndex >= index, 20_000);
}

test.each(Object.entries(linkProfiles))(
  "a returning voter gets the log once, at the speed of the %s link",
  { tags: "slow" },
  async (_, link) => {
    const nodes = await cluster(voters, { options });
    const leader = await leaderOf(nodes);
    const { clock } = leader.host;
    const { term } = leader.state;
    const { nodeId, host } = cutOffFollower(nodes, leader, link);
    const logBytes = Math.min(30e6, 30 * link.bytesPerSecond);
    for (let i = 0; i < 300; i++) await commit(leader, logBytes / 300);
    await clock.advance(5000);
    const startedMs = clock.monotonicMs();

    const { state } = await begin(host, nodeId, options);
    await clock.runUntil(() => state.appliedIndex === leader.state.appliedIndex, 120_000);

    expect(sentBytes(leader, nodeId)).toBeLessThan(1.05 * logBytes);
    expect((1000 * logBytes) / (clock.monotonicMs() - startedMs)).toBeGreaterThan(0.6 * link.bytesPerSecond);
    expect(leader.state.term).toBe(term);
  },
);

test("an entry that takes ten election timeouts to cross the link causes no election", async () => {
  const nodes = await cluster(voters, { options, link: linkProfiles.edge });
  const leader = await leaderOf(nodes);
  const { term } = leader.state;
  const text = ".".repeat(1_000_000);

  propose(leader, text);
  for (let i = 0; i < 120; i++) {
    await leader.host.clock.advance(100);
    expect(nodes.map(({ quorum }) => quorum.status.leader)).toEqual(nodes.map(() => leader.quorum.nodeId));
  }

  await everywhere(nodes, [text]);
  expect(leader.state.term).toBe(term);
});

test("a leader that freezes in the middle of a large entry steps down and is replaced", async () => {
  const nodes = await cluster(voters, { options, link: linkProfiles.vpn });
  const old = await leaderOf(nodes);
  propose(old, ".".repeat(5_000_000));
  await old.host.clock.advance(2000);

  old.host.network.setFault({ stalled: true });
  await old.host.clock.advance(2000);

  expect(old.state.term).toBeNull();
  expect(await leaderOf(nodes)).not.toBe(old);
});

test.each(farLinks)(
  "on %s links a cluster is founded, and a dead or frozen leader is replaced without a split vote",
  { tags: "slow" },
  async (_, link) => {
    for (let seed = 0; seed < 20; seed++) {
      const nodes = await cluster(seed % 4 < 2 ? voters : fiveVoters, { options, link, seed: 10 * seed });
      const old = await leaderOf(nodes);
      const { clock } = old.host;
      await clock.advance(10_000 + 7 * seed);
      expect(old.state.term, `seed ${seed}`).toBe(1);
      const failedMs = clock.monotonicMs();

      if (seed % 2 === 0) old.host.crash();
      else for (const { host } of nodes) host.network.setFault({ stalled: true }, host === old.host ? "*" : `node${old.quorum.nodeId}`);
      const leader = await leaderOf(nodes.filter((node) => node !== old));

      expect(clock.monotonicMs() - failedMs, `seed ${seed}`).toBeLessThan(2000 + 4 * link.roundTripMs);
      expect(leader.state.term, `seed ${seed}`).toBe(2);
    }
  },
);

test.each(farLinks)("on %s links a leader with unacknowledged entries hands over its leadership", async (_, link) => {
  const nodes = await cluster(voters, { options, link });
  const old = await leaderOf(nodes);
  await old.host.clock.advance(5000);
  propose(old, "a");

  expect(await old.host.clock.run(old.quorum.transferLeadership())).toBe(true);

  await everywhere(nodes, ["a"]);
});

test(
  "a snapshot of 40 MB crosses a VPN link once despite a broken connection, and the log then continues it",
  { tags: "slow" },
  async () => {
    const link = linkProfiles.vpn;
    const facts = Array.from({ length: 40_000 }, () => new Uint8Array(1000));
    let snapshotCount = 0;
    const snapshotSource = () => {
      snapshotCount++;
      return { last: { index: leader.state.appliedIndex, term: leader.state.term! }, digest: new Uint8Array(DIGEST_BYTES), facts };
    };
    const nodes = await cluster(voters, { options: { ...options, snapshotSource } });
    const leader: Node = await leaderOf(nodes);
    const { clock } = leader.host;
    const { nodeId, host } = cutOffFollower(nodes, leader, link);
    const grow = async (megabytes: number): Promise<void> => {
      for (let i = 0; i < megabytes; i++) await commit(leader, 1 << 20);
      await clock.run(leader.quorum.trim(leader.state.appliedIndex));
    };
    await grow(70);
    let last: LogPosition = { index: 0, term: 0 };
    let closing: Promise<void> | null = null;
    const snapshotSink = { begin: async (position: LogPosition) => void (last = position), add: async () => {}, finish: async () => {} };
    await clock.advance(5000);
    const startedMs = clock.monotonicMs();
    const receiver = await begin(host, nodeId, { ...options, snapshotSink });
    receiver.state.onSnapshotReceived = () => void (closing = receiver.quorum.close());

    for (let seconds = 0; seconds < 100 && closing === null; seconds += 2) {
      await clock.advance(2000);
      await grow(1);
      if (seconds === 20) host.network.reset();
    }

    expect(closing).not.toBeNull();
    expect((1000 * 40e6) / (clock.monotonicMs() - startedMs)).toBeGreaterThan(0.6 * link.bytesPerSecond);
    expect(sentBytes(leader, nodeId)).toBeLessThan(1.1 * 40e6);
    host.crash();
    // The log passes its usual limit while the receiver restarts.
    await grow(45);
    const restarted = host.restart();
    restarted.network.setFault(faultOf(link));
    const { state } = await begin(restarted, nodeId, { ...options, restored: { applied: last, installed: true, voters } });
    await clock.runUntil(() => state.appliedIndex === leader.state.appliedIndex, 120_000);
    expect(snapshotCount).toBe(1);
  },
);
