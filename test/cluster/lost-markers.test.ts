import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const IDS = [1, 2, 3];
const place = { topic: "fragile", partition: 0 };

/**
 * Ends a transaction while its follower is stopped, and then elects that follower uncleanly.
 * @param o.deleted how many of its 8 batches are deleted first. Only the first batch shows which transaction it is
 * @param o.later how many transactions the producer commits to another topic before the election
 * @returns what a `read_committed` consumer gets
 */
async function readAfterLosingTheMarker(o: { commit: boolean; deleted: number; later: number }): Promise<number[]> {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start(IDS);
  const ottla = nodes.client(IDS.map((id) => `node-${id}:9093`));
  const configs = { "min.insync.replicas": "1" };
  await clock.run(ottla.admin().createTopic({ name: place.topic, assignments: [[1, 2]], configs }));
  await clock.run(ottla.admin().createTopic({ name: "other", assignments: [[3]], configs }));
  const producer = ottla.producer({ transactionalId: "p" });
  const transaction = producer.transaction(async (tx) => {
    for (let n = 0; n < 8; n++) await tx.send(place.topic, { value: String(n) });
    await ottla.admin().deleteRecords([{ ...place, before: o.deleted }]);
    await nodes.running.get(2)?.close();
    if (!o.commit) throw new Error("aborted");
  });
  expect(
    await clock.run(
      transaction.then(
        () => "committed",
        (error: Error) => error.message,
      ),
    ),
  ).toBe(o.commit ? "committed" : "aborted");
  for (let n = 0; n < o.later; n++) await clock.run(producer.transaction((tx) => tx.send("other", { value: "later" })));

  nodes.kill(1);
  await nodes.stop(2);
  await nodes.start([2], IDS);
  await clock.advance(15_000);
  await clock.run(ottla.admin().electLeaders([place], { unclean: true }));
  await clock.advance(5_000);
  expect(nodes.warnings).toContainEqual(expect.stringContaining("the log had lost its end marker"));
  const consumer = ottla.consumer({ assign: [{ ...place, offset: "beginning" }], until: "end" });
  const values: number[] = [];
  await clock.run(consumer.run({ eachRecord: ({ value }) => void values.push(Number(String(value))) }));
  await clock.run(consumer.close());
  return values;
}

test.each([
  { commit: true, deleted: 1, later: 0, read: [1, 2, 3, 4, 5, 6, 7] },
  { commit: true, deleted: 0, later: 1, read: [0, 1, 2, 3, 4, 5, 6, 7] },
  { commit: false, deleted: 1, later: 1, read: [] },
])("a transaction that has lost its marker keeps its outcome (commit: $commit, deleted: $deleted, later: $later)", async (each) => {
  expect(await readAfterLosingTheMarker(each)).toEqual(each.read);
});
