import { expect, test } from "vitest";
import { batchCrcMatches } from "../batch/checksum.ts";
import { encodeEndMarker } from "../batch/control.ts";
import { readBatchHeader } from "../batch/header.ts";
import { dataView } from "../batch/int64.ts";
import { field } from "../batch/layout.ts";
import { apis } from "./apis.ts";
import { decodeResponse, encodeRequest, encodeResponse } from "./codec.ts";
import { ProducerIdAliases } from "./producer-id-aliases.ts";

const id = 7_829_831_917_581_010_617n;

test("a producer id beyond the safe integers is sent back exactly, in requests and in batches", () => {
  const aliases = new ProducerIdAliases();
  const response = Buffer.concat(encodeResponse(apis.initProducerId, 1, 1, { errorCode: 0, producerId: 0, producerEpoch: 0 }));
  response.writeBigInt64BE(id, response.length - 10);
  expect(() => decodeResponse(apis.initProducerId, 1, response)).toThrow("exceeds");
  const { producerId } = decodeResponse(apis.initProducerId, 1, response, (wide) => aliases.remember(wide)).body;

  const end = { transactionalId: "t", producerId, producerEpoch: 0, committed: true };
  const request = Buffer.concat(encodeRequest(apis.endTxn, 1, { correlationId: 1, clientId: "" }, end, aliases));
  expect(request.readBigInt64BE(request.length - 11)).toBe(id);

  const batch = encodeEndMarker({ committed: true, number: 0 }, { producerId, producerEpoch: 0, timestamp: 0 });
  const sent = aliases.withRealId(batch);
  expect([dataView(sent).getBigInt64(field.producerId), batchCrcMatches(sent)]).toEqual([id, true]);

  const damaged = sent.with(sent.length - 1, 1);
  for (const fetched of [sent, damaged]) new ProducerIdAliases().aliasFetchedBatch(fetched, dataView(fetched), 0, fetched.length);
  expect([readBatchHeader(sent).producerId, batchCrcMatches(sent), batchCrcMatches(damaged)]).toEqual([producerId, true, false]);
});

test("neighbouring ids have different aliases", () => {
  const aliases = new ProducerIdAliases();
  const ids = [id, id + 1n, id + 2n ** 52n, id - 2n ** 62n];
  expect(new Set(ids.map((each) => aliases.aliasOf(each))).size).toBe(ids.length);
});
