import { expect, test } from "vitest";
import { decodeAssignment, decodeSubscription, encodeAssignment, encodeSubscription } from "./consumer-protocol.ts";

const partitions = [{ name: "orders", partitions: [1] }];
const full = { topics: ["orders"], userData: Buffer.from("data"), ownedPartitions: partitions, generationId: 4, rackId: "r" };

/** The same bytes, with another version at their start. */
function announcing(version: number, bytes: Uint8Array): Buffer {
  const copy = Buffer.from(bytes);
  copy.writeInt16BE(version);
  return copy;
}

test.each([
  { announced: 1, written: 0 },
  { announced: 3, written: 0 },
  { announced: 2, written: 1 },
  { announced: 3, written: 2 },
  { announced: 9, written: 3 },
  { announced: -1, written: 0 },
])("a subscription that announces version $announced and has the fields of version $written keeps them all", ({ announced, written }) => {
  const bytes = encodeSubscription(full, written);
  expect(decodeSubscription(announcing(announced, bytes))).toEqual(decodeSubscription(Buffer.from(bytes)));
});

test("a subscription's topics are read, whatever bytes follow the fields of version 0", () => {
  const bytes = Buffer.concat([announcing(3, encodeSubscription(full, 0)), Buffer.from("anything")]);
  expect(decodeSubscription(bytes)).toMatchObject({ topics: ["orders"], ownedPartitions: [], generationId: -1 });
});

test("any negative length of the user data means that there is none, as in Kafka", () => {
  const [subscription, assignment] = [encodeSubscription({ ...full, userData: null }, 0), encodeAssignment(partitions)].map((bytes) =>
    Buffer.concat([bytes.subarray(0, -4), Buffer.from([255, 255, 255, 254])]),
  ) as [Buffer, Buffer];
  expect(decodeSubscription(subscription)).toMatchObject({ topics: ["orders"], userData: null });
  expect(decodeAssignment(assignment)).toEqual({ assignedPartitions: partitions, userData: null });
});

test("the partitions of a later version's assignment are read, whatever bytes follow them", () => {
  const bytes = Buffer.concat([announcing(9, encodeAssignment(partitions)), Buffer.from("anything")]);
  expect(decodeAssignment(bytes)?.assignedPartitions).toEqual(partitions);
});

test("bytes that end within the topics are neither a subscription nor an assignment", () => {
  for (const length of [0, 1, 2, 5, 13]) {
    expect(decodeSubscription(encodeSubscription(full).subarray(0, length))).toBeNull();
    expect(decodeAssignment(encodeAssignment(partitions).subarray(0, length))).toBeNull();
  }
});
