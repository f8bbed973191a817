import { kafka, pb } from "@ottla/protocol";
import type { AnswerTo, CallName, CallOf } from "../../transport/transport.ts";
import { needsExtensionsError } from "../../transport/unsupported.ts";
import type { KafkaAttempt } from "../attempt.ts";

/** Sends a call of client.proto to a Kafka listener of Ottla without translating it. See `kafka.NATIVE_CALLS`.
 * @throws ProtocolError UNSUPPORTED_VERSION if the broker runs a release that ignores such calls */
export async function sendNativeCall<K extends CallName>(attempt: KafkaAttempt, name: K, call: CallOf<K>): Promise<AnswerTo<K>> {
  const nativeCall = pb.CallRequest.encode({ correlationId: 0, timeoutMs: 0, call });
  const request = { includeClusterAuthorizedOperations: false, nativeCall };
  const { errorCode, errorMessage: message, nativeAnswer } = await attempt.request(kafka.apis.describeCluster, request, { lane: "admin" });
  attempt.check(errorCode, `${attempt.broker.link.label} refused ${name}`, { message });
  const answer: { case: unknown; value?: unknown } | null = nativeAnswer && pb.CallResponse.decode(nativeAnswer).answer;
  if (answer?.case !== name) throw needsExtensionsError(name);
  return answer.value as AnswerTo<K>;
}
