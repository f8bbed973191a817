/** What becomes of a transaction of the original kafkajs when a batch was stored but its response was lost. */
import { once } from "node:events";
import { connect } from "node:net";
import kafkajs from "kafkajs";
import { expect, test } from "vitest";
import { PARTITIONS, start } from "./kafkajs-cluster.ts";

const slow = { tags: "slow" } as const;
const transactional = { idempotent: true, transactionalId: "billing" };
const REJECTED = "OUT_OF_ORDER_SEQUENCE_NUMBER";
const PRODUCE_API_KEY = 0;

/**
 * Client options with which kafkajs loses the response to its `nth` Produce request. The entry broker of the client id is node 1.
 * @param instead called in place of delivering that response
 */
function losingResponse(nth: number, instead: (disconnect: () => Promise<void>) => unknown = (disconnect) => disconnect()) {
  let produced = 0;
  const socketFactory: kafkajs.ISocketFactory = ({ host, port, onConnect }) => {
    const socket = connect({ host, port }, onConnect);
    const [write, emit] = [socket.write.bind(socket), socket.emit.bind(socket)];
    let losesNext = false;
    socket.write = (request: Buffer): boolean => {
      losesNext = request.readInt16BE(4) === PRODUCE_API_KEY && ++produced === nth;
      return write(request);
    };
    socket.emit = (event: string, ...args: unknown[]): boolean => {
      if (event !== "data" || !losesNext) return emit(event, ...args);
      void instead(async () => void (await once(socket.end(), "close")));
      return true;
    };
    return socket;
  };
  return { clientId: "billing", socketFactory };
}

/** Runs a transaction with one send for each list of messages. After an error it aborts, and returns the error's name. */
async function transact(producer: kafkajs.Producer, sends: kafkajs.Message[][], options: Partial<kafkajs.ProducerRecord> = {}) {
  const transaction = await producer.transaction();
  try {
    for (const messages of sends) await transaction.send({ topic: "orders", messages, ...options });
  } catch (error) {
    await transaction.abort();
    return (error as kafkajs.KafkaJSProtocolError).type;
  }
  await transaction.commit();
  return "committed";
}

/** A partitioner that returns these partitions in turn. */
function inTurn(...partitions: number[]): Pick<kafkajs.ProducerConfig, "createPartitioner"> {
  let calls = 0;
  return { createPartitioner: () => () => partitions[calls++ % partitions.length] as number };
}

test.for([
  { name: "by default", partitioner: {}, compression: kafkajs.CompressionTypes.None },
  { name: "with gzip", partitioner: {}, compression: kafkajs.CompressionTypes.GZIP },
  { name: "the entry broker leads the first partition", partitioner: inTurn(0, 1), compression: kafkajs.CompressionTypes.None },
  { name: "the entry broker leads the second partition", partitioner: inTurn(1, 0), compression: kafkajs.CompressionTypes.None },
])("a retry that moves a record is rejected, and the repeated transaction commits it once ($name)", slow, async (each) => {
  await using cluster = await start({ ...transactional, ...each.partitioner }, {}, losingResponse(1));
  const run = () => transact(cluster.producer, [[{ value: "a" }]], { compression: each.compression });
  expect([await run(), await run()]).toEqual([REJECTED, "committed"]);
  expect(await cluster.stored()).toEqual(["a"]);
});

test("a retry is rejected if it moves a record to a partition that the transaction already has", slow, async () => {
  await using cluster = await start({ ...transactional, ...inTurn(1, 2) }, {}, losingResponse(2));
  expect(await transact(cluster.producer, [[{ value: "a" }], [{ value: "b" }]])).toBe(REJECTED);
});

test("a retry to another partition is rejected by the next entry broker when the first one has stopped", slow, async () => {
  const stopFirst = (disconnect: () => Promise<void>): unknown => cluster.nodes[0]?.close().then(disconnect);
  await using cluster = await start({ ...transactional, ...inTurn(0, 1, 1, 1, 1, 1) }, {}, losingResponse(1, stopFirst));
  const run = () => transact(cluster.producer, [[{ value: "a" }]]);
  expect([await run(), await run()]).toEqual([REJECTED, "committed"]);
  expect(await cluster.stored()).toEqual(["a"]);
});

test("a retry to another partition is rejected although another send has reached the new connection first", slow, async () => {
  const disconnected = Promise.withResolvers<void>();
  await using cluster = await start(
    transactional,
    {},
    losingResponse(1, (disconnect) => disconnected.resolve(disconnect())),
  );
  await cluster.ottla.admin().createTopic({ name: "audit", partitions: 1 });
  const transaction = await cluster.producer.transaction();
  const retried = transaction.send({ topic: "orders", messages: [{ value: "a" }] }).catch(({ type }) => type);
  await disconnected.promise;
  await transaction.send({ topic: "audit", messages: [{ value: "b" }] });
  expect(await retried).toBe(REJECTED);
});

test("a transaction whose records keep their partitions survives a lost response, even if the records are equal", slow, async () => {
  await using cluster = await start(transactional, {}, losingResponse(2));
  const toAll = PARTITIONS.map((partition) => ({ partition, value: "same" }));
  expect(await transact(cluster.producer, [[{ partition: 0, value: "a" }], toAll, [{ partition: 1, value: "b" }]])).toBe("committed");
  expect(await cluster.stored()).toEqual(["a", "same", "same", "b", "same"]);
});

test.for([true, false])("equal records can go to several partitions, with allowAutoTopicCreation %s", slow, async (allows) => {
  await using cluster = await start({ ...transactional, allowAutoTopicCreation: allows });
  const sends = PARTITIONS.map((partition) => [{ partition, value: "same" }]);
  expect(await transact(cluster.producer, sends)).toBe("committed");
  expect(await cluster.stored()).toEqual(["same", "same", "same"]);
});
