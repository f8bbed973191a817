import { defineApi } from "../api.ts";
import { array, type Fields, int16, int32, int64, int8, nullable, since, string, struct, uuid, withDefault } from "../schema.ts";

// The APIs with which Kafka's brokers store the progress of share groups at a share coordinator (KIP-932). Clients do not call them.

/** A request that has these further fields for each partition. */
const requestWith = <const F extends Fields>(fields: F) =>
  struct({ groupId: string, topics: array(struct({ topicId: uuid, partitions: array(struct({ partition: int32, ...fields })) })) });

/** A response that has these further fields for each partition. */
const responseWith = <const F extends Fields>(fields: F) =>
  struct({
    results: array(
      struct({
        topicId: uuid,
        partitions: array(struct({ partition: int32, errorCode: int16, errorMessage: nullable(string), ...fields })),
      }),
    ),
  });

const epoch = withDefault(int32, 0);
const startOffset = withDefault(int64, 0);
const deliveryCompleteCount = since(1, int32, -1);
const stateBatches = withDefault(array(struct({ firstOffset: int64, lastOffset: int64, deliveryState: int8, deliveryCount: int16 })), []);

export const initializeShareGroupState = defineApi({
  key: 83,
  name: "InitializeShareGroupState",
  versions: [0, 0],
  flexibleFrom: 0,
  request: requestWith({ stateEpoch: epoch, startOffset }),
  response: responseWith({}),
});

export const readShareGroupState = defineApi({
  key: 84,
  name: "ReadShareGroupState",
  versions: [0, 0],
  flexibleFrom: 0,
  request: requestWith({ leaderEpoch: epoch }),
  response: responseWith({ stateEpoch: epoch, startOffset, stateBatches }),
});

/** New in version 1: the number of finished records after the start offset (KIP-1226). */
export const writeShareGroupState = defineApi({
  key: 85,
  name: "WriteShareGroupState",
  versions: [0, 1],
  flexibleFrom: 0,
  request: requestWith({ stateEpoch: epoch, leaderEpoch: epoch, startOffset, deliveryCompleteCount, stateBatches }),
  response: responseWith({}),
});

export const deleteShareGroupState = defineApi({
  key: 86,
  name: "DeleteShareGroupState",
  versions: [0, 0],
  flexibleFrom: 0,
  request: requestWith({}),
  response: responseWith({}),
});

/** New in version 1: the number of finished records after the start offset (KIP-1226). */
export const readShareGroupStateSummary = defineApi({
  key: 87,
  name: "ReadShareGroupStateSummary",
  versions: [0, 1],
  flexibleFrom: 0,
  request: requestWith({ leaderEpoch: epoch }),
  response: responseWith({ stateEpoch: epoch, leaderEpoch: epoch, startOffset, deliveryCompleteCount }),
});
