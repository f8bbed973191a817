import { type Frame, type Logger, messageOf } from "@ottla/host";
import { pb, ProtocolError } from "@ottla/protocol";
import type { Timeouts } from "../../timeouts.ts";
import type { HandlerComponents } from "../client-protocol.ts";
import type { PendingRequest } from "../pending-request.ts";

const DEFAULT_TIMEOUT_MS = 30_000;
const TIMEOUT_MAX_MS = 600_000;

/**
 * Handles one request of the gRPC stream Call, which carries every operation other than produce and fetch. A call that exceeds its timeout
 * is answered with REQUEST_TIMED_OUT.
 */
export async function call(
  { operations, metrics, components }: HandlerComponents,
  frame: Uint8Array,
  request: PendingRequest,
): Promise<Frame | null> {
  const callRequest = pb.CallRequest.decode(frame);
  const { correlationId } = callRequest;
  const name = operationName(callRequest);
  request.name = name;
  const { context, arrivedMs } = request;
  const timeoutMs = Math.min(callRequest.timeoutMs === 0 ? DEFAULT_TIMEOUT_MS : callRequest.timeoutMs, TIMEOUT_MAX_MS);
  try {
    const work = operations.answer({ ...context, deadlineMs: arrivedMs + timeoutMs }, callRequest.call);
    const answer = await withinTimeout(components.timeouts, timeoutMs, name, work);
    return [pb.CallResponse.encode({ correlationId, errorCode: 0, errorMessage: "", answer })];
  } catch (cause) {
    if (context.signal.aborted) return null;
    const { code: errorCode, message: errorMessage, details: errorDetails } = asCallError(cause, name, components.logger);
    metrics.countError(name, errorCode);
    return [pb.CallResponse.encode({ correlationId, errorCode, errorMessage, errorDetails, answer: { case: undefined } })];
  }
}

function withinTimeout<T>(timeouts: Timeouts, timeoutMs: number, name: string, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = timeouts.after(timeoutMs, () =>
      reject(new ProtocolError("REQUEST_TIMED_OUT", `${name} did not finish within ${timeoutMs} ms; it may still take effect`)),
    );
    work.then(resolve, reject).finally(() => timer.cancel());
  });
}

function asCallError(cause: unknown, name: string, logger: Logger): ProtocolError {
  if (cause instanceof ProtocolError) return cause;
  logger.error({ err: cause, call: name }, `Call ${name} failed unexpectedly`);
  return new ProtocolError("UNKNOWN_SERVER_ERROR", `${name} failed unexpectedly: ${messageOf(cause)}`, { cause });
}

/** The name in metrics: `listOffsets` becomes ListOffsets, which dashboards for Kafka expect. */
function operationName({ call }: pb.CallRequest): string {
  const kind = call.case ?? "unknown";
  return kind.charAt(0).toUpperCase() + kind.slice(1);
}
