import { memoryHost, type MemoryHost } from "@ottla/host";
import { pb, ProtocolError } from "@ottla/protocol";
import { expect, test } from "vitest";
import { NotLeaderError } from "@ottla/quorum";
import { digestText } from "../state/digest.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { UncommittedEntries } from "../state/in-flight.ts";
import { Proposer } from "./proposer.ts";
import type { Task } from "./task.ts";
import { State } from "../state/state.ts";

/** A quorum that commits only when the test tells it to. */
class HeldQuorum {
  readonly proposed: pb.Entry[] = [];
  leads = true;
  full = false;
  readonly #rounds: (() => void)[] = [];

  propose(data: Uint8Array): number {
    if (this.full) throw new ProtocolError("KAFKA_STORAGE_ERROR", "the disk is full");
    if (!this.leads) throw new NotLeaderError("append an entry", 1, -1);
    this.proposed.push(pb.Entry.decode(data));
    return this.proposed.length;
  }

  readIndex(): Promise<number> {
    return new Promise((resolve) => this.#rounds.push(() => resolve(this.proposed.length)));
  }

  readonly transferring = false;

  confirmReads(): void {
    for (const confirm of this.#rounds.splice(0)) confirm();
  }
}

interface Bench {
  readonly host: MemoryHost;
  readonly quorum: HeldQuorum;
  readonly state: State;
  readonly inFlight: UncommittedEntries;
  readonly proposer: Proposer;
  readonly answers: string[];
  readonly failures: Error[];
  commit(index: number): void;
}

function bench(): Bench {
  const host = memoryHost();
  const quorum = new HeldQuorum();
  const state = new State();
  const inFlight = new UncommittedEntries(state);
  const failures: Error[] = [];
  const proposer = new Proposer(host.clock, host.random, state, inFlight, quorum, (error) => failures.push(error));
  proposer.startLeading();
  const commit = (index: number): void => {
    inFlight.commit(index);
    proposer.onCommitted(index);
  };
  return { host, quorum, state, inFlight, proposer, answers: [], failures, commit };
}

function write(bench: Bench, name: string, o: Partial<Task> = {}): Task {
  return {
    bytes: 10,
    deadlineMs: Infinity,
    startsEntry: false,
    decide(entry: PendingEntry) {
      entry.write({ case: "feature", value: { name, level: entry.index } });
      return () => bench.answers.push(name);
    },
    expire: () => bench.answers.push(`${name} expired`),
    refuse: ({ error }) => bench.answers.push(`${name}: ${error}`),
    ...o,
  };
}

function read(bench: Bench, name: string): Task {
  return {
    ...write(bench, name),
    decide(entry) {
      const seen = entry.state.features.get(name) ?? null;
      return () => bench.answers.push(`${name} was ${seen}`);
    },
  };
}

test("commands of one turn share an entry, see each other, and are answered when it is committed", async () => {
  const b = bench();
  b.proposer.submit(write(b, "a"));
  b.proposer.submit(read(b, "a"));
  b.proposer.submit(write(b, "b"));
  await b.host.clock.advance(1);
  expect(b.quorum.proposed.map(({ records }) => records.length)).toEqual([2]);
  b.quorum.confirmReads();
  await b.host.clock.advance(1);
  expect(b.answers).toEqual([]);
  b.commit(1);
  expect(b.answers).toEqual(["a", "b", "a was 1"]);
});

test("a read waits until a majority has confirmed the leadership, even when no entry is in flight", async () => {
  const b = bench();
  b.proposer.submit(read(b, "a"));
  await b.host.clock.advance(1);
  expect(b.answers).toEqual([]);
  b.quorum.confirmReads();
  await b.host.clock.advance(1);
  expect(b.answers).toEqual(["a was null"]);
});

test("a read that shares its turn with a write needs no confirmation besides the commit", async () => {
  const b = bench();
  b.proposer.submit(read(b, "a"));
  b.proposer.submit(write(b, "b"));
  await b.host.clock.advance(1);
  expect(b.answers).toEqual([]);
  b.commit(1);
  expect(b.answers).toEqual(["b", "a was null"]);
});

test("the commit of an entry that was proposed before a read does not confirm that read", async () => {
  const b = bench();
  b.proposer.submit(write(b, "a"));
  await b.host.clock.advance(1);
  b.proposer.submit(read(b, "a"));
  await b.host.clock.advance(100);
  b.commit(1);
  expect(b.answers).toEqual(["a"]);
  b.quorum.confirmReads();
  await b.host.clock.advance(1);
  expect(b.answers).toEqual(["a", "a was 1"]);
});

test("commands that arrive while an entry is in flight share the next one, which does not wait for ever", async () => {
  const b = bench();
  for (const name of ["a", "b", "c"]) {
    b.proposer.submit(write(b, name));
    await b.host.clock.advance(1);
  }
  b.commit(1);
  await b.host.clock.advance(1);
  expect(b.quorum.proposed.map(({ records }) => records.length)).toEqual([1, 2]);
  b.proposer.submit(write(b, "d"));
  await b.host.clock.advance(100);
  expect(b.quorum.proposed.map(({ records }) => records.length)).toEqual([1, 2, 1]);
});

test("each entry carries the digest of the state it was decided on", async () => {
  const b = bench();
  const digests = [digestText(b.state.digest)];
  for (const name of ["a", "b"]) {
    b.proposer.submit(write(b, name, { startsEntry: true }));
    await b.host.clock.advance(100);
    digests.push(digestText(b.state.digest));
  }
  expect(b.quorum.proposed.map(({ digest }) => digestText(digest))).toEqual(digests.slice(0, 2));
});

test("a task that must start an entry gets a new one", async () => {
  const b = bench();
  for (const task of [write(b, "a"), write(b, "b", { startsEntry: true }), write(b, "c")]) b.proposer.submit(task);
  await b.host.clock.advance(1);
  expect(b.quorum.proposed.map(({ records }) => records.length)).toEqual([1, 2]);
});

test("when leadership is lost, uncommitted entries are undone and their commands get no answer", async () => {
  const b = bench();
  b.proposer.submit(write(b, "a"));
  await b.host.clock.advance(1);
  b.commit(1);
  const committed = digestText(b.state.digest);
  for (const name of ["b", "c"]) {
    b.proposer.submit(write(b, name));
    await b.host.clock.advance(100);
  }
  b.proposer.submit(read(b, "b"));
  b.quorum.leads = false;
  b.proposer.submit(write(b, "d"));
  await b.host.clock.advance(100);
  b.proposer.stop();
  expect(digestText(b.state.digest)).toBe(committed);
  expect([...b.state.features.keys()]).toEqual(["a"]);
  b.quorum.confirmReads();
  await b.host.clock.advance(1);
  expect(b.answers).toEqual(["a"]);
  expect(b.failures).toEqual([]);
});

test("bytes in flight are limited: further commands wait for a commit, and expire at their deadline", { tags: "slow" }, async () => {
  const b = bench();
  const value = "x".repeat(1 << 20);
  const large = (name: string): Task =>
    write(b, name, {
      startsEntry: true,
      deadlineMs: name === "20" ? 50 : Infinity,
      decide(entry) {
        entry.write({ case: "config", value: { resourceType: 4, resource: "", name, value } });
        return () => b.answers.push(name);
      },
      expire: () => b.answers.push(`${name} expired`),
    });
  for (let at = 1; at <= 20; at++) b.proposer.submit(large(String(at)));
  await b.host.clock.advance(100);
  expect(b.quorum.proposed.length).toBe(16);
  b.proposer.expire(b.host.clock.monotonicMs());
  expect(b.answers).toEqual(["20 expired"]);
  b.commit(1);
  await b.host.clock.advance(100);
  expect(b.quorum.proposed.length).toBe(17);
});

test("commands are undone and refused when the disk is full, while reads continue and do not see them", async () => {
  const b = bench();
  b.quorum.full = true;
  const before = digestText(b.state.digest);
  for (const task of [read(b, "a"), write(b, "a"), read(b, "a"), write(b, "b")]) b.proposer.submit(task);
  await b.host.clock.advance(1);
  expect(b.answers).toEqual(["a: KAFKA_STORAGE_ERROR", "b: KAFKA_STORAGE_ERROR"]);
  expect(digestText(b.state.digest)).toBe(before);
  b.quorum.confirmReads();
  await b.host.clock.advance(1);
  expect(b.answers.slice(2)).toEqual(["a was null", "a was null"]);
  b.quorum.full = false;
  b.proposer.submit(write(b, "a"));
  await b.host.clock.advance(1);
  b.commit(1);
  expect(b.answers.slice(4)).toEqual(["a"]);
});

test("the queue is limited", () => {
  const b = bench();
  let taken = 0;
  while (b.proposer.submit(write(b, "a"))) taken++;
  expect(taken).toBe(20_000);
  const other = bench();
  expect(other.proposer.submit(write(other, "a", { bytes: 64 * 1024 * 1024 }))).toBe(true);
  expect(other.proposer.submit(write(other, "b", { bytes: 1 }))).toBe(false);
});
