import { cp, mkdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { NodeProcess } from "../rigs/node-process.ts";
import { ottla, temporaryDirectory } from "./ottla.ts";
import { ThreeNodes } from "./three-nodes.ts";

const page = new URL("../../docs/operations/restore-directory.md", import.meta.url);

/** The commands that the page shows below a heading. */
async function commandsBelow(heading: string): Promise<string[]> {
  const [, section = ""] = (await readFile(page, "utf8")).split(`## ${heading}\n`);
  return section.split("\n").flatMap((line) => /^ *\$ ottla (.*)$/.exec(line)?.[1] ?? []);
}

test("a single node whose copied data directory is put back has the records, topics and offsets of the copy", async () => {
  await using directory = await temporaryDirectory();
  const [dataDir, copy] = [join(directory.path, "data"), join(directory.path, "copy")];
  const start = (): Promise<NodeProcess> => NodeProcess.start({ dataDir, settings: { "grpc.listeners": "127.0.0.1:0" } });
  const at = (node: NodeProcess) => ({ env: { OTTLA_BOOTSTRAP: node.bootstrap.join(",") } });
  const first = await start();
  await ottla(["topic", "create", "orders"], at(first));
  await ottla(["produce", "orders"], { ...at(first), input: "a\nb\nc\n" });
  await ottla(["consume", "orders", "--group", "readers", "--count", "2"], at(first));
  await first.stop();
  await cp(dataDir, copy, { recursive: true });
  const second = await start();
  await ottla(["topic", "create", "later"], at(second));
  await ottla(["produce", "orders"], { ...at(second), input: "d\n" });
  await second.kill();
  await rm(dataDir, { recursive: true });
  await cp(copy, dataDir, { recursive: true });
  await using restored = await start();
  expect(await ottla(["consume", "orders", "--group", "readers"], at(restored))).toMatchObject({ code: 0, stdout: "c\n" });
  expect(JSON.parse((await ottla(["topic", "list", "--json"], at(restored))).stdout)).toMatchObject([{ name: "orders" }]);
});

test("a cluster that lost every disk comes back from the newest copy, with the commands that the manual gives", async () => {
  await using directory = await temporaryDirectory();
  await using cluster = await ThreeNodes.start();
  const { nodes } = cluster;
  const healthy = async (): Promise<void> => {
    await expect.poll(async () => (await cluster.run("cluster status --exit-code")).code).toBe(0);
  };
  const backUp = async (nodeId: number): Promise<void> => {
    await nodes.stopNode(nodeId);
    await cp(nodes.dataDir(nodeId), join(directory.path, String(nodeId)), { recursive: true });
    await nodes.startNode(nodeId);
    await healthy();
  };
  const brokers: { nodeId: number; endpoints: { listener: string; port: number }[] }[] = JSON.parse(
    (await cluster.run("broker list --json")).stdout,
  );
  const port = brokers.find(({ nodeId }) => nodeId === 3)?.endpoints.find(({ listener }) => listener === "NODE")?.port;
  await cluster.run("topic create orders -p 2 -r 3");
  await cluster.run("topic create alone -r 1");
  await cluster.run("partition reassign alone 0 --to 2 --wait");
  await cluster.run("produce alone", { input: "only on node 2\n" });
  await cluster.run("produce orders", { input: "before both copies\n" });
  await backUp(2);
  await cluster.run("produce orders", { input: "between the copies\n" });
  await backUp(3);
  await cluster.run("produce orders", { input: "after both copies\n" });

  for (const nodeId of nodes.nodeIds) {
    await nodes.killNode(nodeId);
    await rm(nodes.dataDir(nodeId), { recursive: true });
  }
  await mkdir(nodes.dataDir(1));
  for (const nodeId of [2, 3]) await cp(join(directory.path, String(nodeId)), nodes.dataDir(nodeId), { recursive: true });
  await rm(join(nodes.dataDir(2), "controller"), { recursive: true });
  const starts = [[1, 2, 3]];
  for (const line of await commandsBelow("Restore a cluster from one node's copy")) {
    if (line.startsWith("start ")) await Promise.all((starts.shift() ?? []).map((nodeId) => nodes.startNode(nodeId)));
    else {
      const typed = line.replace("/var/lib/ottla", nodes.dataDir(3)).replace("c.example:9095", `127.0.0.1:${port}`);
      // A node that has just started may need a moment to catch up before it can vote.
      await expect.poll(() => cluster.run(typed)).toMatchObject({ code: 0 });
    }
  }
  expect(starts).toEqual([]);
  await healthy();
  const { stdout } = await cluster.run("consume orders");
  expect(stdout.trim().split("\n").toSorted()).toEqual(["before both copies", "between the copies"]);
  expect(await cluster.run("consume alone")).toMatchObject({ stdout: "only on node 2\n" });
  expect(await cluster.json("controller list")).toMatchObject({ members: [{ voter: true }, { voter: true }, { voter: true }] });
});
