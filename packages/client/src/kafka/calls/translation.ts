import type { AnswerTo, CallName, CallValue } from "../../transport/transport.ts";
import type { KafkaAttempt } from "../attempt.ts";

/** Carries out one attempt of a call with Kafka's requests. If it throws a retriable error, the whole call is repeated. */
export type Translation<K extends CallName> = (attempt: KafkaAttempt, call: CallValue<K>) => Promise<AnswerTo<K>>;

export type Translations = { readonly [K in CallName]?: Translation<K> };
