import { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

/** One node, and two workers on machines of their own. The first worker runs three jobs, which last until the test finishes them. */
async function twoWorkers() {
  const nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1]);
  const ottla = nodes.client(["node-1:9093"]);
  await clock.run(ottla.admin().createTopic({ name: "jobs", partitions: 1 }));
  await clock.run(ottla.producer().sendAll("jobs", [{ value: "a" }, { value: "b" }, { value: "c" }]));
  const runs: { readonly value: string; readonly signal: AbortSignal; finish(): void }[] = [];
  const startWorker = async (name: string) => {
    const host = nodes.machine(name);
    void new Ottla({ bootstrap: "node-1:9093", host, logger: false }).consumer({ shareGroup: "workers", topics: ["jobs"] }).run({
      concurrency: 3,
      eachRecord: ({ value }, { signal }) => new Promise<void>((finish) => void runs.push({ value: String(value), signal, finish })),
    });
    await clock.advance(1_000);
    return host;
  };
  return {
    clock,
    runs,
    busy: await startWorker("busy"),
    idle: await startWorker("idle"),
    started: () => runs.map(({ value }) => value).join(""),
    left: async () => (await clock.run(ottla.admin().shareProgress("workers")))[0]?.left,
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}

test("a worker whose connection is reset keeps its running jobs, and those whose acknowledgement was on its way", async () => {
  await using group = await twoWorkers();
  const { clock, runs, busy } = group;
  busy.network.setFault({ delayMs: 100 });
  runs[0]?.finish();
  await clock.advance(50);
  busy.network.reset();
  await clock.advance(40_000);
  expect(group.started()).toBe("abc");
  expect(runs.some(({ signal }) => signal.aborted)).toBe(false);
  expect(await group.left()).toBe(2);
});

test("running jobs are not repeated when a proxy resets the connections of all workers and stays down for a while", async () => {
  await using group = await twoWorkers();
  const { clock, busy, idle } = group;
  for (const { network } of [busy, idle]) {
    network.setFault({ stalled: true });
    network.reset();
  }
  await clock.advance(12_000);
  idle.network.setFault({});
  await clock.advance(1_000);
  busy.network.setFault({});
  await clock.advance(40_000);
  expect(group.started()).toBe("abc");
});

test("the jobs of a killed worker go to another worker long before their locks would expire", async () => {
  await using group = await twoWorkers();
  group.busy.kill();
  await group.clock.advance(6_000);
  expect(group.started()).toBe("abcabc");
});

test("a job whose fetch response is lost in a reset is delivered again immediately, and uses up no attempt", async () => {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1]);
  const ottla = nodes.client(["node-1:9093"]);
  await clock.run(ottla.admin().createTopic({ name: "jobs", partitions: 1 }));
  const host = nodes.machine("worker");
  const runs: string[] = [];
  void new Ottla({ bootstrap: "node-1:9093", host, logger: false }).consumer({ shareGroup: "workers", topics: ["jobs"] }).run({
    concurrency: 2,
    eachRecord: ({ value }, { attempt }) => new Promise(() => void runs.push(`${String(value)} ${attempt}`)),
  });
  await clock.run(ottla.producer().send("jobs", { value: "running" }));
  await clock.advance(1_000);
  nodes.host(1).network.setFault({ stalled: true }, "worker");
  await clock.run(ottla.producer().send("jobs", { value: "lost" }));
  await clock.advance(50);
  host.network.reset();
  nodes.host(1).network.setFault({}, "worker");
  expect(runs).toEqual(["running 1"]);
  await clock.advance(2_000);
  expect(runs).toEqual(["running 1", "lost 1"]);
});
