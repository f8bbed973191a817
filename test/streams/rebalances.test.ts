import { type OutgoingRecord, string } from "@ottla/client";
import { type Logger, type MemoryHost, silentLogger } from "@ottla/host";
import { pb, services } from "@ottla/protocol";
import { type Program, run, type Stream, stream, tumbling } from "@ottla/streams";
import { Gate } from "@ottla/testbed";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { slowCodec } from "./simulated.test.kit.ts";

const MINUTE = 60_000;
/** Several times as many events as a waiting program and its node cause in a few seconds. */
const MAX_EVENTS = 5_000;
const minutes = tumbling("1m", { grace: 0, emit: "on-close" });

/** One node with these input topics and the topic `out`. Programs have the id `p`. */
async function scene(inputs: readonly string[], partitions: number) {
  const nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1], [1], { "group.consumer.session.timeout.ms": 6_000 });
  const ottla = nodes.client();
  await clock.run(ottla.admin().createTopics([...inputs.map((name) => ({ name, partitions })), { name: "out", partitions: 1 }]));
  const startMs = clock.wallMs() - (clock.wallMs() % MINUTE) - 60 * MINUTE;
  const logged: string[] = [];
  const log = (_: object, text: string): void => void logged.push(text);
  const logger: Logger = { ...silentLogger, warn: log, error: log };
  return {
    nodes,
    clock,
    ottla,
    logged,
    /** The timestamp of a minute of the past hour. */
    at: (minute: number) => startMs + minute * MINUTE,
    async start(program: Program, host: MemoryHost) {
      const app = await clock.run(run(program, { bootstrap: "node-1:9093", host, logger, id: "p", stateDirectory: "/state" }));
      return {
        app,
        partitionsOf: (name: string) => app.status.partitions.flatMap(({ topic, partition }) => (topic === name ? partition : [])),
        [Symbol.asyncDispose]: () => clock.run(app.close()),
      };
    },
    send: (name: string, ...records: OutgoingRecord[]) => clock.run(ottla.producer().sendAll(name, records)),
    async results(): Promise<string[]> {
      const found: string[] = [];
      const consumer = ottla.consumer({ assign: ["out"], offsetReset: "earliest", until: "end" });
      await clock.run(consumer.run({ eachRecord: ({ value }) => void found.push(String(value)) }));
      return found;
    },
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}

/** Sends each gRPC request of a machine through the gate that `gateOf` returns, if any.
 * @param gateOf gets null for a Produce or Fetch request */
function gateRequests(host: MemoryHost, gateOf: (call: pb.CallRequest["call"] | null) => Gate | null): MemoryHost {
  const dial = host.network.dial.bind(host.network);
  host.network.dial = async (...args) => {
    const session = await dial(...args);
    const send = session.send.bind(session);
    session.send = async (frame) => {
      const call = session.service === services.call ? pb.CallRequest.decode(Buffer.concat(frame)).call : null;
      const gate = gateOf(call);
      if (gate === null) await send(frame);
      else gate.run(() => void send(frame).catch(() => {})); // the session may have ended meanwhile
    };
    return session;
  };
  return host;
}

test("stream time waits for a process that was removed from the group and has rejoined with a new member id", async () => {
  await using s = await scene(["in"], 2);
  const counts = stream("in", string())
    .groupBy((letter) => letter)
    .window(minutes)
    .count()
    .to("out");
  const [heartbeats, others] = [new Gate(), new Gate()];
  // While `others` is held, the process can neither publish a note nor leave the group.
  const slow = gateRequests(s.nodes.machine("two"), (call) =>
    call?.case === "consumerHeartbeat" && call.value.memberEpoch >= 0 ? heartbeats : others,
  );
  await using one = await s.start(counts, s.nodes.machine("one"));
  await using two = await s.start(counts, slow);
  const untilOneHas = (count: number) => s.clock.runUntil(() => one.partitionsOf("in").length === count, MINUTE);
  await untilOneHas(1);
  await s.clock.advance(500);
  heartbeats.hold();
  await untilOneHas(2);
  others.hold();
  heartbeats.open();
  await untilOneHas(1);

  // The letters cover both partitions of the repartition topic.
  const letters = (partition: number, minute: number) =>
    ["a", "b", "c", "d"].map((value) => ({ value, partition, timestamp: s.at(minute) }));
  await s.send("in", ...letters(0, 0), ...letters(1, 0), ...letters(0, 10), ...letters(1, 10));
  // A process that waits looks up the others every two seconds.
  await s.clock.advance(4_000);
  others.open();
  await s.clock.advance(3_000);
  expect([await s.results(), one.app.status.dropped, two.app.status.dropped]).toEqual([["2", "2", "2", "2"], {}, {}]);
});

/**
 * Starts a program while the previous owner of the topic `late` has an open transaction, and then commits that. The task's first record of
 * `late` has to wait, because the third record of `early` cannot be decoded until `release` is called.
 */
async function startDuringTransaction(s: Awaited<ReturnType<typeof scene>>, programOf: (merged: Stream<string>) => Program) {
  await s.send("early", ...["a", "b", "unknown"].map((value, minute) => ({ key: "k", value, timestamp: s.at(minute) })));
  await s.send("late", { key: "k", value: "c", timestamp: s.at(3) });
  const previous = s.ottla.consumer({ group: "p", assign: ["late"], autoCommit: false });
  const commit = new Gate();
  commit.hold();
  const committed = s.ottla.producer({ transactionalId: "previous" }).transaction(async (tx) => {
    await tx.commitOffsets(previous, [{ topic: "late", partition: 0, offset: 0 }]);
    await commit.pass();
  });
  await s.clock.advance(100);
  const { codec, release } = slowCodec();
  const merged = stream("early", codec).map(String, string()).merge(stream("late", string()));
  const started = await s.start(programOf(merged), s.nodes.machine("one"));
  commit.open();
  await s.clock.run(committed);
  return { ...started, release };
}

test("a task that learns a start offset from a record that has to wait does not run empty transactions meanwhile", async () => {
  await using s = await scene(["early", "late"], 1);
  await using one = await startDuringTransaction(s, (merged) => merged.to("out"));
  // Empty transactions take no virtual time, so only a limit on the events would end them.
  const untilMs = s.clock.monotonicMs() + 3_000;
  let events = 0;
  await s.clock.runUntil(() => ++events === MAX_EVENTS || s.clock.monotonicMs() >= untilMs);
  expect(events).toBeLessThan(MAX_EVENTS);
  one.release();
  await s.clock.advance(500);
  expect(await s.results()).toEqual(["a", "b", "unknown", "c"]);
});

test("a task closes windows while the first record of another input has to wait", async () => {
  await using s = await scene(["early", "late"], 1);
  await using one = await startDuringTransaction(s, (merged) => merged.group().window(minutes).count().to("out"));
  await s.clock.advance(1_500);
  expect([one.app.status.state, await s.results()]).toEqual(["running", ["1"]]);
  one.release();
  await s.clock.advance(500);
  expect(await s.results()).toEqual(["1", "1", "1"]);
});
