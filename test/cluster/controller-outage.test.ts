import type { ControllerOutage, Ottla } from "@ottla/client";
import { linkProfiles } from "@ottla/host";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const VOTERS = [1, 2, 3];

/**
 * Calls `describeEvents` inside `guardAgainstOutage`, the way the CLI runs its read-only commands. Returns whether the call failed, how
 * long it took, and the causes of a controller outage that the guard reported during the call.
 */
async function guardedEvents(nodes: SimulatedNodes, ottla: Ottla): Promise<{ hasFailed: boolean; causes: string[]; tookMs: number }> {
  const causes = new Set<string>();
  const onChecked = (outage: ControllerOutage | null): void => void (outage && causes.add(outage.cause));
  await nodes.clock.run(ottla.connect());
  const startedMs = nodes.clock.monotonicMs();
  const events = ottla.guardAgainstOutage({ signal: new AbortController().signal, onChecked }, () => ottla.admin().describeEvents());
  const hasFailed = await nodes.clock.run(events.then(() => false).catch(() => true));
  return { hasFailed, causes: [...causes], tookMs: nodes.clock.monotonicMs() - startedMs };
}

function cutLinks(nodes: SimulatedNodes, one: number, others: readonly number[]): void {
  for (const other of others) {
    nodes.host(one).network.setFault({ stalled: true }, `node-${other}`);
    nodes.host(other).network.setFault({ stalled: true }, `node-${one}`);
  }
}

test("right after two of three nodes have died, describeHealth reports the lost majority, not outdated partitions", async () => {
  await using nodes = new SimulatedNodes();
  await nodes.start(VOTERS);
  const admin = nodes.client().admin();
  await nodes.clock.run(admin.createTopic({ name: "orders", partitions: 3, replicationFactor: 3 }));
  for (const nodeId of [2, 3]) nodes.kill(nodeId);
  expect(await nodes.clock.run(admin.describeHealth())).toMatchObject({
    healthy: false,
    troubles: ["the controllers have lost their majority"],
    partitions: 3,
    silent: [2, 3],
    controllerOutage: { cause: "no-majority", answering: [1], notAnswering: [2, 3] },
  });
  expect(nodes.warnings.filter((text) => text.includes("finds no active controller"))).toHaveLength(1);

  await nodes.start([2, 3], VOTERS);
  await nodes.clock.advance(10_000);
  expect(await nodes.clock.run(admin.describeHealth())).not.toHaveProperty("controllerOutage");
});

test("describeHealth reports an outage over Kafka's protocol too", async () => {
  await using nodes = new SimulatedNodes();
  await nodes.start(VOTERS);
  for (const nodeId of [2, 3]) nodes.kill(nodeId);
  await nodes.clock.advance(5_000);
  const { controllerOutage } = await nodes.clock.run(nodes.client("node-1:9092", { protocol: "kafka" }).admin().describeHealth());
  expect(controllerOutage).toMatchObject({ cause: "no-majority", answering: [1], notAnswering: [2, 3] });
});

test.each(["node-1:9093", "node-1:9092"])(
  "the first read after the leaders have died gets the last known topics from %s",
  async (address) => {
    await using nodes = new SimulatedNodes();
    await nodes.start(VOTERS);
    const creator = nodes.client();
    await nodes.clock.run(creator.admin().createTopic({ name: "orders", partitions: 3, replicationFactor: 3 }));
    await nodes.clock.run(creator.close());
    for (const nodeId of [2, 3]) nodes.kill(nodeId);
    await nodes.clock.advance(5_000);
    const ottla = nodes.client(address);
    await nodes.clock.run(ottla.connect());
    const options = { signal: new AbortController().signal, onChecked: (): void => {} };
    expect(await nodes.clock.run(ottla.guardAgainstOutage(options, () => ottla.admin().listTopics()))).toEqual(["orders"]);
  },
);

test("with controllers that are not brokers, a read fails within seconds, and describeHealth says which nodes to check", async () => {
  await using nodes = new SimulatedNodes();
  await nodes.start(VOTERS, VOTERS, { "process.roles": "controller" });
  await nodes.start([4], VOTERS, { "process.roles": "broker" });
  for (const nodeId of [2, 3]) nodes.kill(nodeId);
  const ottla = nodes.client("node-4:9093");
  const { tookMs, ...outcome } = await guardedEvents(nodes, ottla);
  expect(outcome).toEqual({ hasFailed: true, causes: ["unknown"] });
  expect(tookMs).toBeLessThan(15_000);
  const { controllerOutage } = await nodes.clock.run(ottla.admin().describeHealth());
  expect(controllerOutage?.nextSteps[0]).toContain("Check the controllers on nodes 1, 2, 3");
});

test("if a broker is cut off from a working majority, describeHealth says so and gives another broker's address", async () => {
  await using nodes = new SimulatedNodes();
  await nodes.start(VOTERS);
  cutLinks(nodes, 1, [2, 3]);
  await nodes.clock.advance(10_000);
  const { controllerOutage } = await nodes.clock.run(nodes.client().admin().describeHealth());
  expect(controllerOutage).toMatchObject({ cause: "cut-off", nextSteps: [expect.stringContaining("-b node-2:9093"), expect.anything()] });
});

test("while all controllers run but cannot elect a leader, a read retries until its timeout", async () => {
  await using nodes = new SimulatedNodes();
  await nodes.start(VOTERS);
  cutLinks(nodes, 1, [2, 3]);
  cutLinks(nodes, 2, [3]);
  await nodes.clock.advance(10_000);
  const { tookMs, ...outcome } = await guardedEvents(nodes, nodes.client());
  expect(outcome).toEqual({ hasFailed: true, causes: ["no-leader"] });
  expect(tookMs).toBeGreaterThanOrEqual(30_000);
});

test("with keepsTimeouts, a read reports the outage, keeps waiting, and succeeds once the controllers are back", async () => {
  await using nodes = new SimulatedNodes();
  await nodes.start(VOTERS);
  for (const nodeId of [2, 3]) nodes.kill(nodeId);
  await nodes.clock.advance(5_000);
  const ottla = nodes.client();
  await nodes.clock.run(ottla.connect());
  const causes = new Set<string | undefined>();
  const onChecked = (outage: ControllerOutage | null): void => void causes.add(outage?.cause);
  const options = { signal: new AbortController().signal, onChecked, keepsTimeouts: true };
  const listing = ottla.guardAgainstOutage(options, () => ottla.admin().listGroups()).catch((error: unknown) => error);
  await nodes.clock.advance(15_000);
  await nodes.start([2, 3], VOTERS);
  expect(await nodes.clock.run(listing)).toEqual([]);
  expect(causes).toContain("no-majority");
});

const links = [["a nearby network", { roundTripMs: 0, bytesPerSecond: 1e9 }] as const, ...Object.entries(linkProfiles)];

test.each(links)("a read waits for an ordinary election, and reports no outage, on %s", async (_, { roundTripMs, bytesPerSecond }) => {
  await using nodes = new SimulatedNodes();
  const fault = { delayMs: roundTripMs / 2, bytesPerSecond };
  for (const one of VOTERS) {
    nodes.program.network.setFault(fault, `node-${one}`);
    for (const to of ["program", ...VOTERS.filter((other) => other !== one).map((other) => `node-${other}`)])
      nodes.host(one).network.setFault(fault, to);
  }
  await nodes.start(VOTERS);
  const { leaderId } = await nodes.clock.run(nodes.client().admin().describeQuorum());
  const ottla = nodes.client(`node-${1 + (leaderId % 3)}:9093`);
  expect(await guardedEvents(nodes, ottla)).toMatchObject({ hasFailed: false, causes: [] });
  nodes.crash(leaderId);
  const health = ottla.admin().describeHealth();
  expect(await guardedEvents(nodes, ottla)).toMatchObject({ hasFailed: false, causes: [] });
  expect(await nodes.clock.run(health)).not.toHaveProperty("controllerOutage");
});
