import type { AnswerTo, CallName, CallValue } from "../../transport/transport.ts";
import type { KafkaAttempt } from "../attempt.ts";
import { needsExtensionsError } from "../../transport/unsupported.ts";
import { adminCalls } from "./admin/index.ts";
import { groupCalls } from "./groups/index.ts";
import { listOffsets } from "./list-offsets.ts";
import { metadata } from "./metadata.ts";
import { transactionCalls } from "./transactions/index.ts";
import type { Translation, Translations } from "./translation.ts";

const translations: Translations = { metadata, listOffsets, ...groupCalls, ...transactionCalls, ...adminCalls };

/** @throws ProtocolError UNSUPPORTED_VERSION for a call that Kafka has no requests for */
export async function translateCall<K extends CallName>(attempt: KafkaAttempt, name: K, call: CallValue<K>): Promise<AnswerTo<K>> {
  const translation: Translation<K> | undefined = translations[name];
  if (translation === undefined) throw needsExtensionsError(name);
  return translation(attempt, call);
}
