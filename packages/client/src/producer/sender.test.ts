import { memoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import type { BrokerConnection } from "../connection/broker-connection.ts";
import type { Batch } from "./batch.ts";
import type { PartitionQueue } from "./partition-queue.ts";
import { Sender } from "./sender.ts";
import { MAX_RECORD_BYTES } from "./settings.ts";

test("a batch that fills a request by itself is sent although another partition always has a batch", async () => {
  const { clock } = memoryHost();
  const [busy, large] = [0, 1].map((partition) => ({ topic: { idBytes: new Uint8Array(16) }, partition }) as unknown as PartitionQueue);
  const batchOf = (bytes: number): Batch => ({ encoded: new Uint8Array(bytes), attempt: 0, inFlight: false }) as unknown as Batch;
  const largeBatch = batchOf(MAX_RECORD_BYTES);
  const neverAnswers = {
    produce: { isOpen: true, maxRequestBytes: Infinity, request: () => new Promise(() => {}) },
  } as unknown as BrokerConnection;
  const sender = new Sender({
    clock,
    logger: silentLogger,
    nodeId: 1,
    connection: () => neverAnswers,
    acks: -1,
    transactionalId: "",
    addsPartitions: () => false,
    retriesEarly: false,
    responseSlackMs: 1_000,
    timeoutMs: 1000,
    nextBatch: (queue) => (queue === busy ? batchOf(100) : largeBatch.inFlight ? null : largeBatch),
    onRequestSent: () => {},
    onRequestEnded: () => {},
    onResponse: () => {},
    onConnectionError: () => {},
    onUnreachable: () => {},
  });
  for (const queue of [busy, large]) if (queue) sender.add(queue);
  await clock.run(new Promise<void>((resolve) => clock.soon(resolve)));
  expect(largeBatch.inFlight).toBe(true);
});
