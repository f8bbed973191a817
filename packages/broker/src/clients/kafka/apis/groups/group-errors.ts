import { type ErrorName, errorName, type pb, ProtocolError } from "@ottla/protocol";
import type { Components } from "../../../../operations/components.ts";
import type { RequestContext } from "../../../../operations/context.ts";

/** The default timeout of requests about groups. It equals the time for which Kafka's coordinators try to store an offset commit. */
const TIMEOUT_MS = 5_000;

/**
 * The context for relaying a request about groups to the controllers. It has one deadline for the whole request, and allows the empty group
 * id, as Kafka does.
 */
export function groupContext({ clock }: Components<"clock">, context: RequestContext, timeoutMs = TIMEOUT_MS): RequestContext {
  const { principal, kafkaPrincipal, quota, fetchSize, fetchOrder, isolation, clientId, listener, peer, dialled, signal, draining } =
    context;
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  return {
    principal,
    kafkaPrincipal,
    quota,
    fetchSize,
    fetchOrder,
    isolation,
    clientId,
    listener,
    peer,
    dialled,
    deadlineMs,
    signal,
    draining,
    allowEmptyGroup: true,
  };
}

/** The member that sent a request, in the form that the controllers expect. */
export function memberOf(request: {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly generationId: number;
}): pb.GroupMember {
  return { memberId: request.memberId, instanceId: request.groupInstanceId ?? undefined, generation: Math.max(0, request.generationId) };
}

/** Refuses the empty group id. A group with this id may commit offsets but cannot have members.
 * @throws ProtocolError INVALID_GROUP_ID */
export function requireNonEmptyGroupId(groupId: string): void {
  if (groupId === "") throw new ProtocolError("INVALID_GROUP_ID", "A group with members needs an id: set group.id");
}

/** Errors that are retriable here: while this broker registers again, the controllers refuse the requests that it relays. */
const temporaryErrors: ReadonlySet<ErrorName> = new Set(["STALE_BROKER_EPOCH", "BROKER_ID_NOT_REGISTERED"]);

/**
 * The error for a request that the controllers refused as a whole or did not answer. A retriable error becomes NOT_COORDINATOR: every
 * client then looks for the coordinator and retries.
 * @throws the error itself when it is not a ProtocolError
 */
export function groupErrorName(error: unknown): ErrorName {
  if (!(error instanceof ProtocolError)) throw error;
  return error.retriable || temporaryErrors.has(error.error) ? "NOT_COORDINATOR" : kafkaError(error.error);
}

/** The error for one item of a request (a group, a member or a partition), from the code that the controllers gave it. */
export function itemError(code: number): ErrorName {
  return kafkaError(errorName(code));
}

/** The error as Kafka's clients know it. The controllers refuse a commit that is too large with POLICY_VIOLATION, for which Kafka has
 * INVALID_COMMIT_OFFSET_SIZE. */
function kafkaError(error: ErrorName): ErrorName {
  return error === "POLICY_VIOLATION" ? "INVALID_COMMIT_OFFSET_SIZE" : error;
}
