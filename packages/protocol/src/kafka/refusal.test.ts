import { expect, test } from "vitest";
import { apis } from "./apis.ts";
import { decodeResponse, encodeResponse } from "./codec.ts";
import { errorResponseFor } from "./refusal.ts";
import type { Api } from "./api.ts";

const error = { code: 6, message: "another broker leads" };

test("a refused produce request has the error for each partition", () => {
  const topicData = [
    { name: "orders", partitionData: [{ index: 0 }, { index: 2 }] },
    { name: "payments", partitionData: [{ index: 1 }] },
  ];
  expect(errorResponseFor(apis.produce, { acks: -1, topicData }, error)).toMatchObject({
    responses: [
      {
        name: "orders",
        partitionResponses: [
          { index: 0, errorCode: 6 },
          { index: 2, errorCode: 6, errorMessage: error.message },
        ],
      },
      { name: "payments", partitionResponses: [{ index: 1, errorCode: 6 }] },
    ],
  });
});

test("the error response to OffsetFetch has an entry for each requested partition index", () => {
  const groups = [{ groupId: "billing", topics: [{ name: "orders", partitionIndexes: [3, 5] }] }];
  expect(errorResponseFor(apis.offsetFetch, { groups }, error)).toMatchObject({
    groups: [
      {
        groupId: "billing",
        errorCode: 6,
        topics: [{ name: "orders", partitions: [{ partitionIndex: 3 }, { partitionIndex: 5, errorCode: 6 }] }],
      },
    ],
  });
});

test("a refused join has the error once, and no members", () => {
  const request = { groupId: "billing", memberId: "a", protocols: [{ name: "range" }] };
  expect(errorResponseFor(apis.joinGroup, request, error)).toMatchObject({ errorCode: 6, memberId: "a", members: [] });
});

test("an error response can be encoded for every API in every version", () => {
  for (const api of Object.values(apis) as unknown as Api<unknown, unknown>[])
    for (let version = api.versions[0]; version <= api.versions[1]; version++) {
      const frame = Buffer.concat(encodeResponse(api, version, 1, errorResponseFor(api, {}, error)));
      expect(decodeResponse(api as Api, version, frame).correlationId, `${api.name} v${version}`).toBe(1);
    }
});
