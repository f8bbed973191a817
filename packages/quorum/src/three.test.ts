import { getEventListeners } from "node:events";
import { services, type Uuid } from "@ottla/protocol";
import { expect, test } from "vitest";
import { alive, begin, cluster, everywhere, fiveVoters, leaderOf, propose, voters, type Node } from "./cluster.test.kit.ts";
import { handshakeAttributes, type Handshake } from "./handshake.ts";
import { NotLeaderError } from "./index.ts";

test("three controllers elect one leader and deliver the same entries, and the others name the leader when they refuse a proposal", async () => {
  const nodes = await cluster();
  const leader = await leaderOf(nodes);
  for (const text of ["a", "b", "c"]) propose(leader, text);
  await everywhere(nodes, ["a", "b", "c"]);
  expect(nodes.filter(({ quorum }) => quorum.status.role === "leader")).toHaveLength(1);
  const follower = nodes.find((node) => node !== leader);
  expect(() => follower && propose(follower, "d")).toThrow(`controller ${leader.quorum.status.leader} leads`);
  expect(await leader.host.clock.run(leader.quorum.readIndex(new AbortController().signal))).toBe(leader.state.appliedIndex);
  await leader.host.clock.run(Promise.all(nodes.map(({ quorum }) => quorum.close())));
});

test("when the leader's machine fails, another node leads, no delivered entry is lost, and the old leader follows after its return", async () => {
  const nodes = await cluster();
  const old = await leaderOf(nodes);
  propose(old, "a");
  await everywhere(nodes, ["a"]);
  old.host.crash();
  const leader = await leaderOf(nodes);
  expect(leader).not.toBe(old);
  propose(leader, "b");
  await everywhere(nodes, ["a", "b"]);
  const id = old.quorum.status.leader;
  nodes[nodes.indexOf(old)] = await begin(old.host.restart(), id);
  await everywhere(nodes, ["a", "b"]);
});

test("voters that all have new addresses find each other again by the bootstrap addresses", async () => {
  const nodes = await cluster();
  propose(await leaderOf(nodes), "a");
  await everywhere(nodes, ["a"]);
  for (const { host } of nodes) host.crash();
  const moved = { listed: [], addresses: () => voters.map(({ nodeId }) => ({ nodeId, address: { host: "before", port: 9095 } })) };
  for (const [i, { host }] of nodes.entries())
    nodes[i] = await begin(host.restart(), i + 1, { ...moved, bootstrap: voters.map(({ address }) => address) });
  propose(await leaderOf(nodes), "b");
  await everywhere(nodes, ["a", "b"]);
});

test("a leader that reaches no other voter steps down, rejects its reads, and loses its uncommitted entries", async () => {
  const nodes = await cluster();
  const old = await leaderOf(nodes);
  propose(old, "a");
  await everywhere(nodes, ["a"]);
  for (const { host } of nodes) host.network.setFault({ stalled: true }, host === old.host ? "*" : `node${old.quorum.status.leader}`);
  propose(old, "never seen");
  const read = old.quorum.readIndex(new AbortController().signal);
  let refused: unknown = null;
  read.catch((error: unknown) => (refused = error));
  await old.host.clock.runUntil(() => old.state.term === null, 20_000);
  expect(refused).toBeInstanceOf(NotLeaderError);
  expect(() => propose(old, "b")).toThrow(NotLeaderError);
  const leader = await leaderOf(nodes.filter((node) => node !== old));
  propose(leader, "c");
  for (const { host } of nodes) for (const name of ["*", "node1", "node2", "node3"]) host.network.setFault({}, name);
  await everywhere(nodes, ["a", "c"]);
});

test("when removing a voter commits pending entries, they are delivered only after propose() has returned", async () => {
  const nodes = await cluster();
  const leader = await leaderOf(nodes);
  propose(leader, "a");
  await everywhere(nodes, ["a"]);
  const own = voters.filter((_, i) => nodes[i] === leader);
  const others = voters.filter((_, i) => nodes[i] !== leader);
  leader.quorum.propose(
    new TextEncoder().encode("two voters"),
    voters.filter((voter) => voter !== others[0]),
  );
  await everywhere([leader], ["a", "two voters"]);
  leader.host.network.setFault({ stalled: true });
  propose(leader, "b");
  await leader.host.clock.advance(100);

  leader.quorum.propose(new TextEncoder().encode("one voter"), own);

  expect(leader.state.texts).toEqual(["a", "two voters"]);
  await everywhere([leader], ["a", "two voters", "b", "one voter"]);
});

test("a broken connection to the leader's process is noticed at once", async () => {
  const nodes = await cluster();
  const old = await leaderOf(nodes);
  propose(old, "a");
  await everywhere(nodes, ["a"]);
  const { clock } = nodes.find((node) => node !== old)?.host ?? old.host;
  old.host.network.setFault({ refused: true });
  for (const { host } of nodes) host.network.setFault({ refused: true }, `node${old.quorum.status.leader}`);
  old.host.network.reset();
  const brokenAt = clock.monotonicMs();
  const leader = await leaderOf(nodes.filter((node) => node !== old));
  expect(clock.monotonicMs() - brokenAt).toBeLessThan(500);
  expect(leader.quorum.status.term).toBeGreaterThan(1);
});

test("after a stop of all nodes, the first two have a leader as soon as they are connected, and the third learns of it at once", async () => {
  const nodes = await cluster();
  const old = await leaderOf(nodes);
  propose(old, "a");
  await everywhere(nodes, ["a"]);
  for (const { host } of nodes) host.crash();
  const [one, two, three] = nodes.map(({ host }) => host.restart());
  if (one === undefined || two === undefined || three === undefined) throw new Error("no nodes");
  const back = [await begin(one, 1)];
  await one.clock.advance(60_000);
  const startedMs = one.clock.monotonicMs();
  back.push(await begin(two, 2));
  await leaderOf(back);
  expect(one.clock.monotonicMs() - startedMs).toBeLessThan(200);
  back.push(await begin(three, 3));
  const [, , last] = back;
  await one.clock.advance(100);
  expect(last?.state.texts).toEqual(["a"]);
});

test("a stream of a second process with the node id of a connected node, or of this node, is refused", async () => {
  const nodes = await cluster();
  await leaderOf(nodes);
  const [one, two] = nodes;
  if (one === undefined || two === undefined) throw new Error("no nodes");
  const dial = (o: Partial<Handshake>) => {
    const handshake = {
      nodeId: 2,
      directoryId: "ff".repeat(16) as Uuid,
      clusterId: null,
      empty: true,
      listed: "",
      currentVoters: [],
      term: 0,
      address: { host: "node2", port: 1 },
      metadataVersions: { min: 1, max: 1 },
      ...o,
    };
    const attributes = handshakeAttributes(handshake);
    return two.host.network.dial({ host: "node1", port: 9095 }, services.raft, {
      attributes,
      maxFrameBytes: 1 << 20,
      signal: new AbortController().signal,
    });
  };
  await expect(one.host.clock.run(dial({}))).rejects.toThrow(/Node 2 is already connected, .*give each node its own id/);
  await expect(one.host.clock.run(dial({ nodeId: 1 }))).rejects.toThrow("Both controllers have node id 1");
  await expect(one.host.clock.run(dial({ nodeId: -1 }))).rejects.toThrow("needs a number as ottla-node-id");
});

test("a second process with the same node id is refused even while the first one has no stream to this node", async () => {
  const nodes = await cluster();
  await leaderOf(nodes);
  const [one, two, three] = nodes;
  if (one === undefined || two === undefined || three === undefined) throw new Error("no nodes");
  const { clock } = one.host;
  two.host.network.setFault({ refused: true }, "node1");
  two.host.network.reset();
  const address = { host: "node2", port: 9096 };
  const handshake: Handshake = {
    nodeId: 2,
    directoryId: "ff".repeat(16) as Uuid,
    clusterId: null,
    empty: true,
    listed: "",
    currentVoters: [],
    term: 0,
    address,
    metadataVersions: { min: 1, max: 1 },
  };
  const dialAsTwo = () =>
    three.host.network.dial({ host: "node1", port: 9095 }, services.raft, {
      attributes: handshakeAttributes(handshake),
      maxFrameBytes: 1 << 20,
      signal: new AbortController().signal,
    });
  const hears = (): boolean =>
    one.quorum
      .samples()
      .some(({ name, values }) => name === "ottla_raft_peer_connected" && values.every((each) => "value" in each && each.value === 1));
  await clock.runUntil(hears, 5000);
  await expect(clock.run(dialAsTwo())).rejects.toThrow(/Node 2 is already connected, from node2:9095 with another controller directory/);
});

test("a voter that was away for long gets entries that the leader has only on disk", { tags: "slow" }, async () => {
  const nodes = await cluster();
  const leader = await leaderOf(nodes);
  const away = nodes.find((node) => node !== leader);
  if (away === undefined) throw new Error("no follower");
  const id = voters[nodes.indexOf(away)]?.nodeId ?? 0;
  away.host.crash();
  const texts = Array.from({ length: 40 }, (_, i) => `${i}`.padEnd(300_000, "."));
  for (const text of texts) {
    const index = propose(leader, text);
    await leader.host.clock.runUntil(() => leader.state.appliedIndex >= index, 20_000);
  }
  nodes[nodes.indexOf(away)] = await begin(away.host.restart(), id);
  await everywhere(nodes, texts);
});

function slowDown(nodes: Node[], syncMs: number): void {
  for (const { host } of nodes) host.disk.latencyMs = (operation) => (operation === "sync" ? syncMs + host.random.below(syncMs / 10) : 0);
}

test.each([1200, 4000])("a leader stays and commits while all disks take %i ms for a sync", async (syncMs) => {
  const nodes = await cluster();
  const leader = await leaderOf(nodes);
  const { term } = leader.state;
  slowDown(nodes, syncMs);
  const texts = Array.from({ length: 20 }, (_, at) => String(at));
  for (const text of texts) {
    propose(leader, text);
    await leader.host.clock.advance(700);
  }
  await everywhere(nodes, texts);
  expect(leader.state.term).toBe(term);
});

test.each([
  [1200, 1200],
  [4000, 4000],
  [10, 3000],
  [3000, 10],
])("a dead leader is replaced by voters whose syncs take %i and %i ms", async (...syncMs) => {
  const nodes = await cluster();
  (await leaderOf(nodes)).host.crash();
  for (const [at, node] of alive(nodes).entries()) slowDown([node], syncMs[at]!);
  propose(await leaderOf(nodes), "a");
  await everywhere(nodes, ["a"]);
});

test("two fast voters of five do not depose each other while they wait for a slow vote", async () => {
  const nodes = await cluster(fiveVoters);
  const { host, state } = await leaderOf(nodes);
  const nextTerm = state.term! + 1;
  await host.clock.advance(1000);
  host.crash();
  slowDown(alive(nodes).slice(2), 3000);
  expect((await leaderOf(nodes)).state.term).toBe(nextTerm);
});

test("a cluster is founded on slow disks", async () => {
  const nodes = await cluster();
  slowDown(nodes, 1200);
  propose(await leaderOf(nodes), "a");
  await everywhere(nodes, ["a"]);
});

test("concurrent reads with the same AbortSignal share one abort listener, so Node.js prints no leak warning", async () => {
  const { quorum, host } = await leaderOf(await cluster());
  const { signal } = new AbortController();
  const reads = Array.from({ length: 20 }, () => quorum.readIndex(signal));
  expect(getEventListeners(signal, "abort")).toHaveLength(1);
  await host.clock.run(Promise.all(reads));
  expect(getEventListeners(signal, "abort")).toHaveLength(0);
});
