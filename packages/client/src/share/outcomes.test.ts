import { errors, pb, type Uuid, uuidToBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import type { Cluster } from "../connection/cluster.ts";
import { Acknowledger } from "./outcomes.ts";

const topicId = "00000000000000000000000000000001" as Uuid;

test("when one lost lock fails a request, its acknowledgements are retried separately and in parallel", async () => {
  const answers: (() => void)[] = [];
  const call = (
    _: string,
    { value }: { readonly value: pb.ShareAcknowledgeCall },
  ): Promise<Pick<pb.ShareAcknowledgeAnswer, "partitions">> => {
    const outcomes = value.partitions.flatMap((partition) => partition.outcomes);
    const hasLost = outcomes.some(({ firstOffset }) => firstOffset === 0);
    const errorCode = hasLost ? errors.INVALID_RECORD_STATE.code : 0;
    const answer = { partitions: [{ topicId: uuidToBytes(topicId), partition: 0, errorCode, errorMessage: "", leader: undefined }] };
    return new Promise((resolve) => answers.push(() => resolve(answer)));
  };
  const cluster = { host: { clock: { monotonicMs: () => 0 } }, call } as unknown as Cluster;
  const outcomes = new Acknowledger(cluster, "workers", "one");
  const at = { topicId, topic: "jobs", partition: 0 };
  const told = [0, 1, 2, 3].map((offset) => outcomes.acknowledge({ at, node: 1, offset }, { kind: pb.ShareOutcome_Kind.ACCEPT }));
  await expect.poll(() => answers.length).toBe(1);
  answers.splice(0).forEach((answer) => answer());
  await expect.poll(() => answers.length).toBe(4);
  answers.splice(0).forEach((answer) => answer());
  expect((await Promise.all(told)).map((error) => error?.error ?? null)).toEqual(["INVALID_RECORD_STATE", null, null, null]);
});

test("acceptances are sent again and succeed if the broker rejects a renewal in the same request", async () => {
  const { ACCEPT, RENEW } = pb.ShareOutcome_Kind;
  const sent: pb.ShareOutcome_Kind[][] = [];
  const call = (_: string, { value }: { readonly value: pb.ShareAcknowledgeCall }): Promise<pb.ShareAcknowledgeAnswer> => {
    const kinds = value.partitions.flatMap(({ outcomes }) => outcomes.map(({ kind }) => kind));
    sent.push(kinds);
    const errorCode = kinds.includes(RENEW) ? errors.INVALID_REQUEST.code : 0;
    return Promise.resolve({
      partitions: [{ topicId: uuidToBytes(topicId), partition: 0, errorCode, errorMessage: "", leader: undefined }],
    });
  };
  const cluster = { host: { clock: { monotonicMs: () => 0 } }, call } as unknown as Cluster;
  const outcomes = new Acknowledger(cluster, "workers", "one");
  const at = { topicId, topic: "jobs", partition: 0 };
  const told = [ACCEPT, RENEW, ACCEPT].map((kind, offset) => outcomes.acknowledge({ at, node: 1, offset }, { kind }));
  expect((await Promise.all(told)).map((error) => error?.error ?? null)).toEqual([null, "INVALID_REQUEST", null]);
  expect(sent).toEqual([
    [ACCEPT, RENEW, ACCEPT],
    [ACCEPT, ACCEPT],
  ]);
});
