import type { Admin, OutgoingRecord } from "@ottla/client";
import { InputError } from "./errors.ts";
import { findTopic } from "./find-topic.ts";
import { nullIfDenied } from "./import-target.ts";
import { sizeOf } from "./record-size.ts";

/** The least that the headers of a batch and of its only record add. */
const BATCH_OVERHEAD_BYTES = 68;

/**
 * Returns a function that throws InputError for a record which the brokers would reject, so that a file is refused before a part of it is
 * written. A topic that does not exist yet will get the brokers' defaults. Everything passes if the user may not read the settings.
 * @param options.isCompressed whether the producer compresses, which may make a record of any size fit
 */
export async function recordCheckOf(
  admin: Admin,
  topic: string,
  { isCompressed, signal }: { readonly isCompressed: boolean; readonly signal: AbortSignal },
): Promise<(line: number, record: OutgoingRecord) => void> {
  const [limit, policy] = (await limitAndPolicyOf(admin, topic, signal).catch(nullIfDenied)) ?? [];
  const maxBytes = isCompressed ? Infinity : Number(limit ?? Infinity);
  const needsKeys = policy?.includes("compact") === true;
  return (line, record) => {
    if (needsKeys && (record.key ?? null) === null)
      throw new InputError(`Line ${line} has no key, which every record of the compacted topic ${topic} needs`);
    const bytes = sizeOf(record) + BATCH_OVERHEAD_BYTES;
    if (bytes > maxBytes)
      throw new InputError(
        `Line ${line} has a record of ${bytes} bytes, but topic ${topic} takes at most ${maxBytes}; shorten the record, or raise the topic's max.message.bytes`,
      );
  };
}

async function limitAndPolicyOf(admin: Admin, topic: string, signal: AbortSignal): Promise<(string | null | undefined)[]> {
  const exists = (await findTopic(admin, topic, signal)) !== null;
  const resource = exists ? { topic } : { broker: (await admin.describeCluster({ signal })).nodes[0]?.nodeId ?? ("default" as const) };
  const names = exists ? ["max.message.bytes", "cleanup.policy"] : ["message.max.bytes", "log.cleanup.policy"];
  const [described] = await admin.describeConfigs([resource], { names, signal });
  return names.map((wanted) => described?.configs.find(({ name }) => name === wanted)?.value);
}
