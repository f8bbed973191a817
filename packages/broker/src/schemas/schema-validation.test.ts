import { encodeBatch, errorName, kafka, type pb, type RecordToEncode } from "@ottla/protocol";
import { expect, test } from "vitest";
import { type KafkaRig, kafkaRig, produceOf } from "../clients/kafka/apis/kafka-client.test.kit.ts";

const { produce } = kafka.apis;
const GUID = "01234567-89ab-cdef-0123-456789abcdef";
const VALUES = { "confluent.value.schema.validation": "true" };

type Fields = Partial<RecordToEncode>;
type BatchOptions = Partial<Parameters<typeof encodeBatch>[1]>;

const withId = (id: number): Buffer => Buffer.from([0, 0, 0, id >> 8, id & 255, 42]);
const withGuid = (guid: string): Buffer => Buffer.from(`01${guid.replaceAll("-", "")}`, "hex");
const plain = Buffer.from("plain text");

function register({ controller }: KafkaRig, subject: string, id: number, guid = `guid-${id}`): void {
  const schema: pb.SchemaRecord = { id, guid, fingerprint: guid, type: "AVRO", text: '"string"', references: [] };
  controller.commit({ case: "schema", value: schema }, { case: "subjectVersion", value: { subject, version: id, id, deleted: false } });
}

async function validatingRig(configs: Record<string, string> = VALUES): Promise<KafkaRig> {
  const rig = await kafkaRig({ configs });
  register(rig, "orders-value", 1, GUID);
  register(rig, "orders-key", 2);
  return rig;
}

async function send(rig: KafkaRig, records: readonly Fields[], options: BatchOptions = {}): Promise<void> {
  const { clock, codecs } = rig.host;
  const all = records.map((fields) => ({ key: null, value: null, timestamp: clock.wallMs(), ...fields }));
  const batch = await encodeBatch(all, { codec: "none", codecs, ...options });
  await rig.kafkaClient.send(produce, 9, produceOf([{ index: 0, records: batch }]));
}

async function nextAnswer(rig: KafkaRig) {
  return (await rig.kafkaClient.next(produce, 9)).responses[0]!.partitionResponses[0]!;
}

/** The base offset, or the error with the records that it names. */
async function next(rig: KafkaRig): Promise<number | string> {
  const { errorCode, baseOffset, recordErrors } = await nextAnswer(rig);
  return errorCode === 0 ? baseOffset : [errorName(errorCode), ...recordErrors.map(({ batchIndex }) => batchIndex)].join(" ");
}

const catchUps = ({ controller }: KafkaRig): number =>
  controller.commands.filter(({ command }) => command.case === "describeQuorum").length;

const header = (value: Uint8Array | null, key = "__value_schema_id") => ({ key, value });
const valid: Fields[] = [
  { value: withId(1) },
  { key: plain, value: null },
  { value: null, headers: [header(withId(9))] },
  { value: plain, headers: [header(withGuid(GUID))] },
  { value: withId(9), headers: [header(withId(9)), header(withId(1))] },
  { value: withId(1), headers: [header(null), header(withId(9), "__key_schema_id")] },
];
const invalid: Fields[] = [
  { value: plain },
  { value: Buffer.alloc(0) },
  { value: withId(1).subarray(0, 4) },
  { value: withId(2) },
  { value: withId(9) },
  { value: withId(1), headers: [header(withGuid(GUID.replace("ef", "00")))] },
];

test.each([
  ["uncompressed", "none", 0, {}],
  ["compressed", "gzip", 0, { "compression.validation.enable": "false" }],
  ["large and compressed", "gzip", 300_000, { "compression.validation.enable": "false" }],
  ["recompressed", "none", 0, { "compression.type": "gzip" }],
] as const)("in a batch that is %s, the records without a schema of their subject are named", async (_what, codec, bytes, configs) => {
  const rig = await validatingRig({ ...VALUES, ...configs });
  const first = { value: Buffer.concat([withId(1), Buffer.alloc(bytes)]) };
  await send(rig, [first, ...valid, ...invalid], { codec });
  await send(rig, [first, ...valid], { codec });
  expect([await next(rig), await next(rig)]).toEqual(["INVALID_RECORD 7 8 9 10 11 12", 0]);
});

test("keys have their own subject, and the message says what to do", { tags: "slow" }, async () => {
  const rig = await validatingRig({ "confluent.key.schema.validation": "true" });
  await send(rig, [{ key: withId(2), value: plain }, { value: plain }, { key: plain, headers: [header(withId(2), "__key_schema_id")] }]);
  expect(await next(rig)).toBe(0);
  await send(rig, [{ key: withId(2) }, { key: withId(1) }]);
  expect((await nextAnswer(rig)).errorMessage).toBe(
    'Cannot append to partition 0 of topic orders: the key of record 1 in the batch has schema id 1, which is not registered for subject "orders-key" as confluent.key.schema.validation requires; register the schema there',
  );
});

test("without the controllers an unknown id is retried, and the producer's later batches do not overtake it", async () => {
  const rig = await validatingRig();
  const sendBoth = async (): Promise<(number | string)[]> => {
    await send(rig, [{ value: withId(3) }], { producerId: 7, producerEpoch: 0, baseSequence: 0 });
    await send(rig, [{ value: withId(1) }], { producerId: 7, producerEpoch: 0, baseSequence: 1 });
    return [await next(rig), await next(rig)];
  };
  rig.controller.ignored.add("describeQuorum");
  expect(await sendBoth()).toEqual(["NOT_ENOUGH_REPLICAS", "OUT_OF_ORDER_SEQUENCE_NUMBER"]);
  rig.controller.ignored.clear();
  register(rig, "orders-value", 3);
  expect(await sendBoth()).toEqual([0, 1]);
});

test("a resent batch that is in the log is acknowledged, although its schema is gone", async () => {
  const rig = await validatingRig();
  const sendOne = (baseSequence: number) => send(rig, [{ value: withId(1) }], { producerId: 7, producerEpoch: 0, baseSequence });
  await sendOne(0);
  expect(await next(rig)).toBe(0);
  rig.controller.commit({ case: "removeSubjectVersion", value: { subject: "orders-value", version: 1 } });
  await sendOne(0);
  await sendOne(1);
  expect([await next(rig), await next(rig)]).toEqual([0, "INVALID_RECORD 0"]);
});

test("many batches with unknown ids share their catch-ups, and records without ids need none", { tags: "slow" }, async () => {
  const rig = await validatingRig();
  const before = catchUps(rig);
  await send(rig, [{ value: plain }]);
  expect([await next(rig), catchUps(rig)]).toEqual(["INVALID_RECORD 0", before]);
  for (let id = 100; id < 150; id++) await send(rig, [{ value: withId(id) }]);
  for (let id = 100; id < 150; id++) expect(await next(rig)).toBe("INVALID_RECORD 0");
  expect(catchUps(rig) - before).toBeLessThan(5);
});
