import { Ottla } from "@ottla/client";
import { metadataVersions } from "@ottla/metadata";
import { expect, test } from "vitest";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { command } from "../rigs/node-process.ts";
import { ottla, temporaryDirectory } from "../command/ottla.ts";
import { NumberedLoad } from "./numbered-load.ts";
import { readAsGroup } from "./read-as-group.ts";
import { earlierBuild, whyNoEarlierBuild } from "./earlier-build.ts";

const topic = "orders";
const partitions = 6;
const whyNot = await whyNoEarlierBuild();

test.skipIf(whyNot !== null)(
  `three nodes of an earlier build are upgraded one by one while clients write, and every record is there once and in order${whyNot === null ? "" : ` (skipped: ${whyNot})`}`,
  async () => {
    await using directory = await temporaryDirectory();
    const earlier = await earlierBuild(directory.path);
    const upgraded = new Set<number>();
    await using nodes = await ClusterProcesses.start({
      directory: directory.path,
      launcher: (nodeId) => (upgraded.has(nodeId) ? command : earlier.launcher),
    });
    const run = (...args: string[]): ReturnType<typeof ottla> => ottla(args, { env: { OTTLA_BOOTSTRAP: nodes.bootstrap.join(",") } });
    const level = async (): Promise<unknown> => JSON.parse((await run("feature", "describe", "--json")).stdout);

    await using oldClient = new earlier.client.Ottla({ bootstrap: nodes.bootstrap });
    await using newClient = new Ottla({ bootstrap: nodes.bootstrap });
    await oldClient.admin().createTopic({ name: topic, partitions, replicationFactor: 3 });
    await using oldLoad = new NumberedLoad("old client", oldClient, topic, partitions);
    await using newLoad = new NumberedLoad("new client", newClient, topic, partitions);
    const loads = [oldLoad, newLoad];
    const loadsGoOn = (): Promise<unknown> => Promise.all(loads.map((load) => load.goesOn()));

    for (const nodeId of nodes.nodeIds) {
      await loadsGoOn();
      const { exited } = nodes.node(nodeId);
      await nodes.stopNode(nodeId);
      expect(await exited).toEqual({ code: 0, signal: null });
      upgraded.add(nodeId);
      await nodes.startNode(nodeId);
      // Not while the node is down: a follower of that build may keep from its new leader that it has synced its log, and then writes wait.
      await loadsGoOn();
      await expect.poll(() => run("cluster", "status", "--exit-code")).toMatchObject({ code: 0 });
    }

    expect(await level()).toMatchObject([{ name: "metadata.version", level: 1 }]);
    await expect(joinGroup(newClient)).rejects.toThrow("run ottla feature upgrade");
    await newClient.admin().createTopic({ name: "payments", partitions: 1 });
    await using cashier = newClient.producer({ transactionalId: "cashier" });
    const pay = (): Promise<unknown> => cashier.transaction((tx) => tx.send("payments", { value: "paid" }));
    await expect(pay()).rejects.toThrow("ottla feature upgrade");
    await expect(readAsGroup(nodes.kafkaBootstrap, topic, await endOffsets(newClient))).rejects.toThrow(
      "does not support the requested API",
    );
    const validate = (): ReturnType<typeof ottla> => run("topic", "alter", "payments", "--set", "confluent.key.schema.validation=true");
    expect((await validate()).stderr).toContain("ottla feature upgrade");
    expect(await run("feature", "upgrade")).toMatchObject({ code: 0 });
    expect(await level()).toMatchObject([{ name: "metadata.version", level: metadataVersions.max }]);
    expect(await joinGroup(newClient)).toHaveLength(partitions);
    await expect(pay()).resolves.toMatchObject({ topic: "payments", offset: 0 });
    expect(await validate()).toMatchObject({ code: 0 });
    await loadsGoOn();
    await Promise.all(loads.map((load) => load.stop()));

    expect(loads.flatMap(({ failures }) => failures)).toEqual([]);
    const stored = await readAsGroup(nodes.kafkaBootstrap, topic, await endOffsets(newClient));
    expect(stored.flatMap((values, partition) => loads.flatMap((load) => load.problemsIn(partition, values)))).toEqual([]);
  },
);

async function endOffsets(client: Ottla): Promise<number[]> {
  const ends = await client.admin().listOffsets(Array.from({ length: partitions }, (_, partition) => ({ topic, partition, at: "latest" })));
  return ends.map(({ offset }) => offset);
}

/** @returns the partitions that the only member of a group gets */
async function joinGroup(client: Ottla): Promise<unknown> {
  await using consumer = client.consumer({ group: "members", topics: [topic] });
  return await consumer.assignment();
}
