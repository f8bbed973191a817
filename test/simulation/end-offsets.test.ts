import { Ottla } from "@ottla/client";
import { delay } from "@ottla/host";
import { expect, test } from "vitest";
import { TestCluster } from "../../packages/simulator/src/cluster/cluster.test.kit.ts";

async function readToEnd(ottla: Ottla) {
  await using consumer = ottla.consumer({ assign: ["orders"], until: "end" });
  const values = [];
  for await (const { value } of consumer) values.push(String(value));
  return values;
}

/** Sends with a client of its own, so that the test's client learns nothing of a new leader. */
async function send({ client, cluster }: TestCluster, nodeId: number, value: string) {
  await using ottla = new Ottla({ host: client, bootstrap: cluster.grpcAccess.bootstrap[nodeId - 1]!, logger: false });
  await ottla.producer().send("orders", { value });
}

async function withOrders(nodes: number, replicas: number[], work: (at: TestCluster) => Promise<void>) {
  await using at = await TestCluster.start(nodes);
  await at.run(async () => {
    await at.ottla.admin().createTopic({ name: "orders", assignments: [replicas] });
    await at.ottla.producer().send("orders", { value: "a" });
    expect(await readToEnd(at.ottla)).toEqual(["a"]);
    await work(at);
  });
}

test.each([[[1, 2, 3]], [[2, 3, 1]], [[3, 1, 2]]])(
  "a reader does not stop at the end of a leader that was replaced (replicas %j)",
  (replicas) =>
    withOrders(3, replicas, async (at) => {
      const { machines, links } = at.cluster;
      const leader = machines.find(({ nodeId }) => nodeId === replicas[0])!;
      for (const { hostName } of machines)
        if (hostName !== leader.hostName) {
          links.cut(hostName, leader.hostName);
          links.cut(leader.hostName, hostName);
        }
      while ([...at.decisions.partitions.values()].some(({ record }) => record.leader === leader.nodeId)) await delay(at.driver.clock, 10);
      await send(at, replicas[1]!, "b");
      expect(await readToEnd(at.ottla)).toEqual(["a", "b"]);
    }),
);

test("a partition whose replicas all run can be read to its end without a majority of the controllers", () =>
  withOrders(5, [4, 5], async (at) => {
    for (const machine of at.cluster.machines.slice(0, 3)) machine.kill();
    expect(await readToEnd(at.ottla)).toEqual(["a"]);
    await delay(at.driver.clock, 20_000);
    await send(at, 4, "b");
    expect(await readToEnd(at.ottla)).toEqual(["a", "b"]);
  }));
