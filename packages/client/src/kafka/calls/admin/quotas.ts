import { errors, kafka, type pb } from "@ottla/protocol";
import type { KafkaAttempt } from "../../attempt.ts";
import { outcomeOf } from "./outcomes.ts";

type KafkaEntity = readonly { readonly entityType: string; readonly entityName: string | null }[];

export async function describeQuotas(attempt: KafkaAttempt): Promise<pb.DescribeQuotasAnswer> {
  const request = { components: [], strict: false };
  const { errorCode, errorMessage: message, entries } = await attempt.request(kafka.apis.describeClientQuotas, request);
  attempt.check(errorCode, "Cannot list quotas", { message });
  return {
    quotas: (entries ?? []).map(({ entity, values }) => ({
      entity: entity.map(({ entityType, entityName }) => ({ type: entityType, name: entityName ?? undefined })),
      values: values.map(({ key, value }) => ({ key, value: String(value) })),
    })),
  };
}

export async function alterQuotas(attempt: KafkaAttempt, { changes, validateOnly }: pb.AlterQuotasCall): Promise<pb.AlterQuotasAnswer> {
  const entries = changes.map(({ entity, set, remove }) => ({
    entity: entity.map(({ type, name }) => ({ entityType: type, entityName: name ?? null })),
    ops: [
      ...set.map(({ key, value }) => ({ key, value: Number(value), remove: false })),
      ...remove.map((key) => ({ key, value: 0, remove: true })),
    ],
  }));
  const response = await attempt.request(kafka.apis.alterClientQuotas, { entries, validateOnly }, { lane: "admin" });
  // The response has an order of its own.
  const results = new Map(response.entries.map((result) => [keyOf(result.entity), result]));
  const unknown = { errorCode: errors.UNKNOWN_SERVER_ERROR.code };
  return { outcomes: entries.map(({ entity }) => outcomeOf(results.get(keyOf(entity)) ?? unknown)) };
}

function keyOf(entity: KafkaEntity): string {
  return entity
    .map(({ entityType, entityName }) => JSON.stringify([entityType, entityName]))
    .sort()
    .join();
}
