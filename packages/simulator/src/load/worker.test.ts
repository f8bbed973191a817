import { delay, SeededRandom } from "@ottla/host";
import { expect, test } from "vitest";
import { TestCluster } from "../cluster/cluster.test.kit.ts";
import { damageAllCopies } from "../faults/damage-all-copies.ts";
import { Worker } from "./worker.ts";

test("a worker passes over records that are damaged in every copy", { tags: "slow" }, async () => {
  await using at = await TestCluster.start(1);
  const { cluster, ottla, trace } = at;
  const { clock } = at.driver;
  const given: number[] = [];
  await at.run(async () => {
    await ottla.admin().createTopic({ name: "orders", partitions: 1 });
    for (const value of ["0", "1", "2"]) await ottla.producer().send("orders", { value });
    // Until the journal is trimmed, its replay would repair the damage.
    await delay(clock, 61_000);
    const [log = ""] = at.decisions.partitions.keys();
    await damageAllCopies({ log, fromOffset: 1, untilOffset: 2 }, [1], { cluster, clock }, new SeededRandom(1));
    const worker = new Worker({
      name: "w1",
      host: at.client,
      access: cluster.access,
      random: new SeededRandom(1),
      trace,
      topic: "orders",
      rack: "",
      roundTripMs: 0,
      onDelivered(clientId, _, fromOffset, untilOffset) {
        at.decisions.groupOwnership.onDelivered(clientId, log, fromOffset, untilOffset, true);
        given.push(fromOffset);
      },
      cutOff: () => {},
    });
    worker.start();
    for (let waitedMs = 0; given.length < 2 && waitedMs < 60_000; waitedMs += 100) await delay(clock, 100);
    await worker.stop();
  });
  expect(given).toEqual([0, 2]);
});
