import { encodeBatchSync, errors, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { kafkaRig } from "../kafka-client.test.kit.ts";

const producerId = 5;

test.each([
  ["the open transaction", 2, 1, 0, false, 0],
  ["a transaction in doubt", 2, 1, 0, true, 0],
  ["an earlier epoch", 1, 1, errors.INVALID_PRODUCER_EPOCH.code, false, 0],
  ["an earlier transaction", 2, 0, errors.TRANSACTION_COORDINATOR_FENCED.code, true, 0],
  ["the next epoch, with transactions v2", 3, 1, 0, false, 2],
  ["the current epoch, with transactions v2", 2, 1, errors.INVALID_PRODUCER_EPOCH.code, false, 2],
])(
  "an operator's abort that names %s succeeds only if it ends the hanging one",
  async (_, producerEpoch, coordinatorEpoch, errorCode, isInDoubt, transactionVersion) => {
    const { broker, host, run, kafkaClient } = await kafkaRig();
    const [partition] = broker.inspect().replicas;
    const nowMs = host.clock.wallMs();
    const begin = (transaction: number) => {
      const options = { producerId, producerEpoch: 2, baseSequence: transaction - 1, isTransactional: true };
      const batch = encodeBatchSync([{ key: null, value: Buffer.from("v"), timestamp: nowMs }], options);
      return run(partition!.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs, transaction }).acknowledged);
    };
    await begin(1);
    await run(partition!.requireLeader().endTransaction({ producerId, producerEpoch: 2, number: 1, committed: true }, 1_000, nowMs));
    await begin(2);
    if (isInDoubt) partition!.requireLeader().inheritedTransactions.markInDoubt({ producerId, firstOffset: 2, lastOffset: 2 });

    const topics = [{ name: "orders", partitionIndexes: [0] }];
    const { markers } = await kafkaClient.ask(kafka.apis.writeTxnMarkers, 2, {
      markers: [{ producerId, producerEpoch, coordinatorEpoch, transactionVersion, transactionResult: false, topics }],
    });
    expect(markers[0]?.topics[0]?.partitions[0]?.errorCode).toBe(errorCode);
    expect(partition!.requireReadable(-1).lastStableOffset).toBe(errorCode === 0 ? 4 : 2);
  },
);
