import { afterAll, beforeAll, test } from "vitest";
import type { Client, Session } from "./client.ts";
import { features } from "./features/index.ts";
import { type Cell, cells } from "./matrix.ts";
import { Cluster } from "./rig/cluster.ts";
import { nodesUnderTest } from "./rig/nodes.ts";
import { whyNot } from "./rig/tools.ts";

/** The cells of the matrix that want so many nodes, a test each. */
export function suite(nodes: 1 | 3): void {
  const under = nodesUnderTest(nodes);
  let cluster: Cluster | undefined;
  /** One for each client: starting their programs takes longer than most tests. */
  const sessions = new Map<Client, Session>();
  beforeAll(async () => {
    if (under.whyNot === null && whyNot.python() === null) cluster = await Cluster.open(await under.start());
  }, 120_000);
  afterAll(async () => {
    for (const session of sessions.values()) await session[Symbol.asyncDispose]();
    await cluster?.[Symbol.asyncDispose]();
  });

  const waits = ({ featureId }: Cell): boolean => features[featureId].waits === true;
  const wanted = cells().filter(({ featureId, missing }) => features[featureId].nodes === nodes && missing === null);
  // Tests run side by side only when they stand side by side.
  for (const { client, featureId } of [...wanted.filter(waits), ...wanted.filter((cell) => !waits(cell))]) {
    const feature = features[featureId];
    test(`${client.name} ${feature.title}`, { timeout: 200_000, concurrent: feature.waits === true }, async ({ skip }) => {
      const why = under.whyNot ?? client.whyNot() ?? whyNot.python() ?? (feature.kills ? under.whyNoKills : null);
      if (why !== null) return skip(why);
      if (!cluster) throw new Error("The cluster did not start");
      const session = sessions.get(client) ?? (await client.open(cluster.bootstrap));
      sessions.set(client, session);
      try {
        await feature.check(session, cluster, client);
      } catch (error) {
        // It may still be at work.
        sessions.delete(client);
        await session[Symbol.asyncDispose]();
        throw error;
      } finally {
        await cluster.heal();
      }
    });
  }
}
