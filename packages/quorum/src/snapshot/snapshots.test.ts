import { memoryHost, silentLogger } from "@ottla/host";
import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { DIGEST_BYTES } from "./facts.ts";
import { MAX_CHUNKS_IN_FLIGHT } from "./sending.ts";
import { Snapshots } from "./snapshots.ts";
import type { SnapshotSink } from "./types.ts";

const one = { nodeId: 1, directoryId: "01".repeat(16) };
const two = { nodeId: 2, directoryId: "02".repeat(16) };
const digest = new Uint8Array(DIGEST_BYTES).fill(7);
const last = { index: 40, term: 3 };
/** More than fit into one chunk. */
const facts = Array.from({ length: 200 }, (_, i) => new Uint8Array(20_000).fill(i + 1));

class Sink implements SnapshotSink {
  facts: Uint8Array[] = [];
  failure: string | null = null;

  /** Byte by byte in one go: an assertion over each number of megabytes takes seconds. */
  get holdsAll(): boolean {
    return this.facts.length === facts.length && facts.every((fact, i) => Buffer.compare(fact, this.facts[i] ?? new Uint8Array()) === 0);
  }

  async begin(): Promise<void> {
    this.facts = [];
  }

  async add(more: readonly Uint8Array[]): Promise<void> {
    this.facts.push(...more.map((fact) => fact.slice()));
  }

  async finish(): Promise<void> {
    if (this.failure !== null) throw new Error(this.failure);
  }
}

/** A leader's end and a follower's. What passes between them can be meddled with. */
function pair() {
  const { clock } = memoryHost();
  const sink = new Sink();
  const o = {
    ended: 0,
    complete: 0,
    losesReplies: false,
    meddle: (message: pb.RaftMessage["message"]): pb.RaftMessage["message"] | null => message,
  };
  const common = { clock, logger: silentLogger, sink, term: () => 3, source: () => ({ last, digest, facts }) };
  const leader: Snapshots = new Snapshots({
    ...common,
    send: (_to, bytes) => {
      const message = o.meddle(pb.RaftMessage.decode(bytes).message);
      if (message !== null) follower.receive(one, message, true);
    },
    onEnded: () => o.ended++,
    onComplete: () => {},
  });
  const follower: Snapshots = new Snapshots({
    ...common,
    send: (_to, bytes) => {
      if (!o.losesReplies) leader.receive(two, pb.RaftMessage.decode(bytes).message, false);
    },
    onEnded: () => {},
    onComplete: () => o.complete++,
  });
  return { clock, sink, leader, follower, o };
}

test("a snapshot is sent in chunks, and arrives unchanged", async () => {
  const { clock, sink, leader, o } = pair();
  leader.send(two);
  await clock.runUntil(() => o.ended === 1, 1000);
  expect(o.complete).toBe(1);
  expect(sink.holdsAll).toBe(true);
  expect(leader.sentCount).toBe(1);
});

test("a transfer without acknowledgements ends after a minute, and the next attempt sends the whole snapshot", async () => {
  const { clock, sink, leader, o } = pair();
  let chunks = 0;
  o.meddle = (message) => (++chunks >= 2 ? null : message);
  leader.send(two);
  await clock.advance(59_000);
  expect(o.ended).toBe(0);
  await clock.runUntil(() => o.ended === 1, 5000);
  expect(o.complete).toBe(0);
  o.meddle = (message) => message;
  leader.send(two);
  await clock.runUntil(() => o.ended === 2, 1000);
  expect(o.complete).toBe(1);
  expect(sink.holdsAll).toBe(true);
});

test("chunks out of order, invalid chunks and snapshots with a wrong digest are refused, and the next attempt comes after a pause", async () => {
  const { clock, sink, leader, o } = pair();
  o.meddle = (message) =>
    message.case === "snapshotChunk" && message.value.position > 0
      ? { case: "snapshotChunk", value: { ...message.value, position: message.value.position + 1 } }
      : message;
  leader.send(two);
  await clock.advance(900);
  expect(o.ended).toBe(0);
  await clock.runUntil(() => o.ended === 1, 1000);
  o.meddle = (message) => message;
  sink.failure = "its values have another digest";
  leader.send(two);
  await clock.runUntil(() => o.ended === 2, 5000);
  expect(o.complete).toBe(0);
  sink.failure = null;
  leader.send(two);
  await clock.runUntil(() => o.ended === 3, 5000);
  expect(o.complete).toBe(1);
  expect(() => {
    const value = pb.SnapshotChunk.create({ lastIndex: 40, lastTerm: 3, position: 0, data: new Uint8Array(DIGEST_BYTES + 3), done: true });
    leader.receive(two, { case: "snapshotChunk", value }, true);
  }).toThrow("its last complete record ends at byte");
});

test("an interrupted transfer ends after a minute or with the leadership, and chunks of an earlier term are ignored", async () => {
  const { clock, leader, follower, o } = pair();
  o.meddle = () => null;
  leader.send(two);
  leader.onConnectionBroken(2);
  await clock.advance(59_000);
  expect(leader.lowestIndexBeingSent).toBe(last.index);
  await clock.runUntil(() => o.ended === 1, 5000);
  leader.send(two);
  leader.onLeadershipLost();
  await clock.runUntil(() => o.ended === 2, 5000);
  const value = pb.SnapshotChunk.create({ lastIndex: 40, lastTerm: 3, position: 0, data: digest, done: true });
  follower.receive(one, { case: "snapshotChunk", value }, false);
  await clock.advance(100);
  expect(o.complete).toBe(0);
  expect(leader.lowestIndexBeingSent).toBe(Number.MAX_SAFE_INTEGER);
});

/** Sends a snapshot until the link fails at the eighth chunk.
 * @returns the positions of all chunks that are sent, now and later */
async function sendUntilLoss({ clock, leader, o }: ReturnType<typeof pair>, lost: "chunks" | "replies"): Promise<number[]> {
  const positions: number[] = [];
  let isRepaired = false;
  o.meddle = (message) => {
    if (message.case === "snapshotChunk") positions.push(message.value.position);
    const hasFailed = positions.length >= 8 && !isRepaired;
    o.losesReplies = hasFailed && lost === "replies";
    return hasFailed && lost === "chunks" ? null : message;
  };
  leader.send(two);
  await clock.advance(100);
  expect(o.complete).toBe(0);
  isRepaired = true;
  return positions;
}

test.each(["chunks", "replies"] as const)(
  "after a broken connection has lost %s, the transfer continues where it stopped",
  async (lost) => {
    const ends = pair();
    const { clock, sink, leader, o } = ends;
    const positions = await sendUntilLoss(ends, lost);
    leader.onConnectionBroken(2);
    leader.send(two);
    await clock.runUntil(() => o.ended === 1, 100);
    expect(sink.holdsAll).toBe(true);
    expect(positions.filter((position) => position === 0)).toHaveLength(1);
    expect(positions.length - new Set(positions).size).toBeLessThanOrEqual(MAX_CHUNKS_IN_FLIGHT);
  },
);

test("the transfer continues when only the stream with the replies was broken", async () => {
  const ends = pair();
  await sendUntilLoss(ends, "replies");
  ends.leader.onPeerConnected(2);
  await ends.clock.runUntil(() => ends.o.ended === 1, 100);
  expect(ends.sink.holdsAll).toBe(true);
});
