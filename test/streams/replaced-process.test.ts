import { json, string, topic } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { run, stream } from "@ottla/streams";
import { Gate } from "@ottla/testbed";
import { expect, test } from "vitest";
import { freezable } from "../cluster/freezable.test.kit.ts";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { PROTOCOLS } from "./simulated.test.kit.ts";

/** A session lasts 45 s by default. */
const BEYOND_SESSION_MS = 60_000;
const [input, copies, counts] = [topic("in", string()), topic("copies", string()), topic("counts", json<number>())];

const cases = PROTOCOLS.flatMap((protocol) =>
  ["idle", "busy"].flatMap((when) => [
    { protocol, when, guarantee: "at-least-once", hasState: false } as const,
    { protocol, when, guarantee: "at-least-once", hasState: true } as const,
    { protocol, when, guarantee: "exactly-once", hasState: true } as const,
  ]),
);

test.each(cases)(
  "a frozen process ends, and its successor with the same instanceId goes on: $protocol, $guarantee, $when, state: $hasState",
  async ({ protocol, when, guarantee, hasState }) => {
    await using nodes = new SimulatedNodes();
    const { clock } = nodes;
    await nodes.start([1]);
    const ottla = nodes.client();
    await clock.run(ottla.admin().createTopics([input, copies, counts].map(({ name }) => ({ name, partitions: 1 }))));
    const errors: unknown[] = [];
    const start = async (name: string, gate: Gate, freezesAt?: string) => {
      let hasFrozen = false;
      const records = stream(input).peek((value) => {
        if (value !== freezesAt || hasFrozen) return;
        hasFrozen = true;
        gate.hold();
      });
      const program = hasState ? records.group().count({ name: "counts" }).to(counts) : records.to(copies);
      const bootstrap = protocol === "grpc" ? "node-1:9093" : "node-1:9092";
      const machine = { bootstrap, host: freezable(nodes.machine(name), gate), logger: silentLogger, stateDirectory: "/state" };
      const app = await clock.run(run(program, { ...machine, id: "p", instanceId: "pod-1", guarantee }));
      app.finished.catch((error: unknown) => errors.push(error));
      return app;
    };
    const send = async (value: string, thenMs = 2_000): Promise<void> => {
      await clock.run(ottla.producer().send(input, { key: "k", value }));
      await clock.advance(thenMs);
    };

    const gate = new Gate();
    const first = await start("first", gate, when === "busy" ? "2" : undefined);
    await send("1");
    if (when === "idle") gate.hold();
    await send("2", BEYOND_SESSION_MS);
    expect(gate.isOpen).toBe(false);
    const successor = await start("successor", new Gate());
    await send("3");
    gate.open();
    await send("4");
    await clock.runUntil(() => errors.length > 0);
    await send("5", BEYOND_SESSION_MS);
    const states = [first, successor].map(({ status }) => status.state);
    await clock.run(Promise.all([first.close(), successor.close()]));
    const values: number[] = [];
    const reader = ottla.consumer({ assign: [(hasState ? counts : copies).name], offsetReset: "earliest", until: "end" });
    await clock.run(reader.run({ eachRecord: ({ value }) => void values.push(Number(String(value))) }));

    expect(states).toEqual(["failed", "running"]);
    expect(errors).toMatchObject([{ error: expect.stringMatching(/^(PRODUCER_FENCED|(FENCED|UNRELEASED)_INSTANCE_ID)$/) }]);
    expect(values.at(-1)).toBe(5);
    expect(guarantee === "exactly-once" ? values : [...new Set(values)]).toEqual([1, 2, 3, 4, 5]);
  },
);

test.each(PROTOCOLS)(
  "a process that is frozen until its transactional id has expired does not repeat the results of its successor: %s",
  async (protocol) => {
    await using nodes = new SimulatedNodes();
    const { clock } = nodes;
    await nodes.start([1], [1], { "transactional.id.expiration.ms": 60_000, "offsets.retention.check.interval.ms": 1_000 });
    const ottla = nodes.client();
    await clock.run(ottla.admin().createTopics([input, counts].map(({ name }) => ({ name, partitions: 1 }))));
    const start = (name: string, gate: Gate, freezesAt: string[] = []) => {
      const records = stream(input).peek((value) => void (value === freezesAt[0] && freezesAt.pop() && gate.hold()));
      const bootstrap = protocol === "grpc" ? "node-1:9093" : "node-1:9092";
      const machine = { bootstrap, host: freezable(nodes.machine(name), gate), logger: silentLogger, stateDirectory: "/state" };
      const program = records.group().count({ name: "counts" }).to(counts);
      return clock.run(run(program, { ...machine, id: "p", instanceId: "pod-1", guarantee: "exactly-once" }));
    };
    const send = async (value: string, thenMs = 2_000): Promise<void> => {
      await clock.run(ottla.producer().send(input, { key: "k", value }));
      await clock.advance(thenMs);
    };

    const gate = new Gate();
    const first = await start("first", gate, ["2"]);
    await send("1");
    await send("2", BEYOND_SESSION_MS);
    const successor = await start("successor", new Gate());
    await send("3");
    await clock.run(successor.close());
    await clock.advance(3 * BEYOND_SESSION_MS);
    expect(await clock.run(ottla.admin().listTransactions())).toEqual([]);
    gate.open();
    await send("4", BEYOND_SESSION_MS);
    await clock.run(first.close());
    const values: number[] = [];
    const reader = ottla.consumer({ assign: [counts], until: "end" });
    await clock.run(reader.run({ eachRecord: ({ value }) => void values.push(Number(value)) }));

    expect(values).toEqual([1, 2, 3, 4]);
  },
);
