import { Ottla } from "@ottla/client";
import { metadataVersions } from "@ottla/metadata";
import { expect, test } from "vitest";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { command } from "../rigs/node-process.ts";
import { ottla, temporaryDirectory } from "../command/ottla.ts";
import { recordsOf } from "../formats/served.ts";
import { NumberedLoad } from "./numbered-load.ts";
import { NumberedWork } from "./numbered-work.ts";
import { readAsGroup } from "./read-as-group.ts";
import { lastRelease, whyNoLastRelease } from "./earlier-build.ts";

const topic = "orders";
const partitions = 6;
const whyNot = await whyNoLastRelease();

test.skipIf(whyNot !== null)(
  `three nodes of the last release are upgraded, rolled back and upgraded again one by one while its clients and new ones work, and nothing is lost or doubled${whyNot === null ? "" : ` (skipped: ${whyNot})`}`,
  async () => {
    await using directory = await temporaryDirectory();
    const release = await lastRelease(directory.path);
    const launchers = new Map<number, string>();
    await using nodes = await ClusterProcesses.start({
      directory: directory.path,
      launcher: (nodeId) => launchers.get(nodeId) ?? release.launcher,
    });
    const run = (...args: string[]): ReturnType<typeof ottla> => ottla(args, { env: { OTTLA_BOOTSTRAP: nodes.bootstrap.join(",") } });
    const level = async (): Promise<unknown> => JSON.parse((await run("feature", "describe", "--json")).stdout)[0].level;

    await using oldClient = new release.client.Ottla({ bootstrap: nodes.bootstrap });
    await using newClient = new Ottla({ bootstrap: nodes.bootstrap });
    await oldClient.admin().createTopic({ name: topic, partitions, replicationFactor: 3 });
    await using oldLoad = new NumberedLoad("old client", oldClient, topic, partitions);
    await using newLoad = new NumberedLoad("new client", newClient, topic, partitions);
    await using oldWork = await NumberedWork.start("old", oldClient);
    await using newWork = await NumberedWork.start("new", newClient);
    const loads = [oldLoad, newLoad];
    const works = [oldWork, newWork];
    const clientsGoOn = (): Promise<unknown> => Promise.all([...loads, ...works].map((each) => each.goesOn()));

    async function restartWith(launcher: string, nodeIds: readonly number[]): Promise<void> {
      for (const nodeId of nodeIds) {
        await clientsGoOn();
        const { exited } = nodes.node(nodeId);
        await nodes.stopNode(nodeId);
        expect(await exited).toEqual({ code: 0, signal: null });
        await clientsGoOn();
        launchers.set(nodeId, launcher);
        await nodes.startNode(nodeId);
        await expect.poll(() => run("cluster", "status", "--exit-code")).toMatchObject({ code: 0 });
      }
    }

    await restartWith(command, [1]);
    // While nodes of the last release run, the verdict is unknown at every listener, and probes still pass.
    for (const nodeId of [1, 2])
      for (const address of [nodes.node(nodeId).bootstrap, nodes.node(nodeId).kafkaBootstrap])
        await expect
          .poll(() => ottla(["cluster", "status", "--exit-code", "-b", address.join()]))
          .toMatchObject({ code: 0, stdout: expect.stringMatching(/^Unknown: /) });
    await restartWith(command, [2, 3]);
    expect(await level()).toBe(metadataVersions.min);
    await restartWith(release.launcher, nodes.nodeIds);
    await restartWith(command, [1, 2]);
    expect((await run("feature", "upgrade", "--level", `${metadataVersions.max}`)).stderr).toMatch(/ 3 .*upgrade it first/);
    await restartWith(command, [3]);
    expect(await run("feature", "upgrade")).toMatchObject({ code: 0 });
    expect(await level()).toBe(metadataVersions.max);
    await clientsGoOn();

    await nodes.stopNode(3);
    launchers.set(3, release.launcher);
    await expect(nodes.startNode(3)).rejects.toThrow(`metadata.version ${metadataVersions.max}`);
    launchers.set(3, command);
    await nodes.startNode(3);
    await clientsGoOn();

    await Promise.all(loads.map((load) => load.stop()));
    expect(loads.flatMap(({ failures }) => failures)).toEqual([]);
    const stored = await readAsGroup(nodes.kafkaBootstrap, topic, await endOffsets(newClient));
    expect(stored.flatMap((values, partition) => loads.flatMap((load) => load.problemsIn(partition, values)))).toEqual([]);
    for (const work of works) {
      const sent = await work.finish();
      expect((await recordsOf(newClient, [work.outputTopic])).map(({ value }) => value)).toEqual(sent);
    }
  },
);

async function endOffsets(client: Ottla): Promise<number[]> {
  const ends = await client.admin().listOffsets(Array.from({ length: partitions }, (_, partition) => ({ topic, partition, at: "latest" })));
  return ends.map(({ offset }) => offset);
}
