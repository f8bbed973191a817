import { Ottla } from "@ottla/client";
import { type Host, nodeHost } from "@ottla/host";
import { kafka } from "@ottla/protocol";
import { expect, onTestFinished, test } from "vitest";
import { hasOwnBrokers } from "./rig/brokers.ts";
import { bootstrap, createTopic, createTopicNamed, uniqueName } from "./rig/cluster.ts";
import { take } from "./rig/read.ts";

const brokers = bootstrap.split(",");

/** A host that notes the broker and the connection of each fetch. */
function watchingHost(): { host: Host; fetches: { broker: string; connection: object }[] } {
  const host = nodeHost();
  const { network } = host;
  onTestFinished(() => network.close());
  const fetches: { broker: string; connection: object }[] = [];
  const dial = network.dialFramed?.bind(network);
  if (dial === undefined) throw new Error("The real network cannot dial Kafka");
  network.dialFramed = async (peer, options) => {
    const connection = await dial(peer, options);
    const send = connection.send.bind(connection);
    connection.send = (frame) => {
      if (Buffer.concat(frame).readInt16BE() === kafka.apis.fetch.key) fetches.push({ broker: `${peer.host}:${peer.port}`, connection });
      return send(frame);
    };
    return connection;
  };
  return { host, fetches };
}

test("partitions that have caught up at different times come to share one long poll for each broker", async () => {
  const partitions = 12;
  const topic = await createTopic("long-polls", partitions);
  const { host, fetches } = watchingHost();
  await using ottla = new Ottla({ bootstrap, host });
  const producer = ottla.producer();
  for (let round = 0; round < partitions; round++)
    await producer.sendAll(
      topic,
      Array.from({ length: round + 1 }, (_, partition) => ({ partition, value: "x" })),
    );
  await using consumer = ottla.consumer({ assign: [topic], offsetReset: "earliest", maxPartitionBytes: 1, maxWaitMs: 200 });
  const records = consumer[Symbol.asyncIterator]();
  await take(records, (partitions * (partitions + 1)) / 2);
  fetches.length = 0;
  const lastFetches = 4 * brokers.length;
  await expect.poll(() => fetches.length).toBeGreaterThan(lastFetches);
  await expect
    .poll(() => new Set(fetches.slice(-lastFetches).map(({ connection }) => connection)).size)
    .toBeLessThanOrEqual(brokers.length);
  for (let partition = 0; partition < partitions; partition++) {
    await producer.send(topic, { partition, value: "new" });
    expect(await take(records, 1)).toEqual([`${partitions - partition}:new`]);
  }
});

test("a consumer with a rack reads from the replica in that rack", async ({ skip }) => {
  skip(!hasOwnBrokers, "only brokers of Apache Kafka that the suite has started have racks");
  const topic = uniqueName("racks");
  await createTopicNamed(topic, { replicaAssignment: [{ partition: 0, replicas: [1, 2, 3] }] });
  const { host, fetches } = watchingHost();
  await using ottla = new Ottla({ bootstrap, host });
  const producer = ottla.producer();
  await producer.send(topic, { value: "a" });
  await using consumer = ottla.consumer({ assign: [topic], offsetReset: "earliest", rack: "rack-3" });
  const records = consumer[Symbol.asyncIterator]();
  expect(await take(records, 1)).toEqual(["0:a"]);
  await expect.poll(() => fetches.at(-1)?.broker).toBe(brokers[2]);
  await producer.send(topic, { value: "b" });
  expect(await take(records, 1)).toEqual(["1:b"]);
  expect(fetches.at(-1)?.broker).toBe(brokers[2]);
});
