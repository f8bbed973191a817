import { createSessionPair, delay, memoryHost, NetworkError, silentLogger, type Session } from "@ottla/host";
import { services, type Uuid } from "@ottla/protocol";
import { expect, test } from "vitest";
import { handshakeAttributes } from "./handshake.ts";
import { Link } from "./link.ts";

const ADDRESS = { host: "node2", port: 9095 };

function linkToNodeTwo() {
  const { clock, ...host } = memoryHost({ hostName: "node1" });
  const dialled: Session[] = [];
  const peer = { there: false, slowSteps: 0, mismatch: "" };
  const warnings: string[] = [];
  const told: string[] = [];
  const theirs = handshakeAttributes({
    nodeId: 2,
    clusterId: null,
    empty: true,
    listed: "",
    currentVoters: [],
    term: 0,
    address: ADDRESS,
    metadataVersions: { min: 1, max: 1 },
    directoryId: "02".repeat(16) as Uuid,
  });
  const link = new Link({
    host: { clock, ...host },
    nodeId: 2,
    addresses: () => [ADDRESS],
    logger: { ...silentLogger, warn: (_, text) => void warnings.push(text) },
    handshake: () => ({}),
    dial: async (_peer, _service, _attributes, signal, onProgress) => {
      if (!peer.there) throw new NetworkError({ kind: "refused", message: "nothing listens there" });
      for (let step = 0; step < peer.slowSteps; step++) await delay(clock, 1500, signal).then(onProgress);
      const [session] = createSessionPair(services.raft, {}, theirs, { dialling: "node1", accepting: "node2" });
      dialled.push(session);
      return session;
    },
    onHandshake: () => {
      if (peer.mismatch !== "") throw new Error(peer.mismatch);
      told.push("connected");
    },
    onBroken: () => told.push("broken"),
    onReconnectFailed: () => told.push("lost"),
  });
  return { link, clock, peer, dialled, told, warnings };
}

test("a peer that opens a stream is dialled at once, even if it was away for long", async () => {
  const { link, clock, peer } = linkToNodeTwo();
  await clock.advance(60_000);
  peer.there = true;
  link.peerStreamChanged();
  await clock.advance(1);
  expect(link.connected).toBe(true);
  await clock.run(link.close());
});

test("when the peer opens a stream, an old stream to it is replaced, because it may be half open, and a new one is kept", async () => {
  const { link, clock, peer, dialled, told } = linkToNodeTwo();
  peer.there = true;
  await clock.advance(5000);
  expect(dialled).toHaveLength(1);
  link.peerStreamChanged();
  await clock.advance(1);
  expect(dialled).toHaveLength(2);
  expect((await dialled[0]?.closed)?.kind).toBe("closed-here");
  // What the peer does because of that ends nothing.
  link.peerStreamChanged();
  await clock.advance(10_000);
  expect(dialled).toHaveLength(2);
  expect(told).toEqual(["connected", "broken", "connected"]);
  await clock.run(link.close());
});

test("a dial that takes longer than its limit succeeds as long as each step of connecting is in time", async () => {
  const { link, clock, peer } = linkToNodeTwo();
  peer.there = true;
  peer.slowSteps = 4;
  await clock.advance(7000);
  expect(link.connected).toBe(true);
  await clock.run(link.close());
});

test("a handshake that does not match is logged once, with its reason, however often the peer is dialled", async () => {
  const { link, clock, peer, dialled, warnings } = linkToNodeTwo();
  peer.there = true;
  peer.mismatch = "it is too old";
  await clock.advance(10_000);
  expect(dialled.length).toBeGreaterThan(1);
  expect(warnings).toEqual(["Closed a connection to another controller: it is too old"]);
  await clock.run(link.close());
});
