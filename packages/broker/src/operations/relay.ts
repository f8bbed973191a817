import { ProtocolError } from "@ottla/protocol";
import { isBroker } from "../authentication/identity.ts";
import type { CommandKind, CommandOf, CommandOptions, ReplyOf } from "../membership/commands.ts";
import type { Components } from "./components.ts";
import { hostOf, type RequestContext } from "./context.ts";

/**
 * Sends a client's command to the controllers and returns their reply. Stops waiting at the request's deadline, or when the client
 * disconnects. A command that may wait for minutes, such as a join that waits for other group members, is also aborted when this broker
 * shuts down: the client can resend it to any other broker.
 * @throws ProtocolError from the controllers; NOT_COORDINATOR when the broker shuts down; REQUEST_TIMED_OUT: the outcome is unknown;
 * NOT_CONTROLLER when this broker has lost contact with the controllers; the abort reason of the context's signal
 */
export async function relay<K extends CommandKind>(
  { clock, controllerLink, access }: Components<"access" | "clock" | "controllerLink">,
  context: RequestContext,
  kind: K,
  value: CommandOf<K>["value"],
  options: Pick<CommandOptions, "member" | "waitMs"> = {},
): Promise<ReplyOf<K>> {
  controllerLink.contact.throwIfLost();
  const { deadlineMs, signal, draining, allowEmptyGroup, clientId, peer } = context;
  // For a pattern subscription the controllers must know who the consumer is, to decide which of the matching topics it may see.
  const reader = kind === "consumerHeartbeat" ? access.patternSubscriberOf(context) : undefined;
  const [principal = "", alias] = access.namesInRules(context);
  const requester = { principal, alias, clientId, host: hostOf(peer), reader };
  const send = (until: AbortSignal): Promise<ReplyOf<K>> =>
    controllerLink.command(kind, value, Math.max(1, deadlineMs - clock.monotonicMs()), {
      signal: until,
      allowEmptyGroup,
      // The controllers check the permissions of a requester, and no ACL names a broker.
      ...(!isBroker(context.principal) && { requester }),
      ...options,
    });
  return options.waitMs === undefined || options.waitMs === 0 ? send(signal) : sendUnlessAborted(signal, draining, send);
}

/**
 * Creates an operation that only relays its call to the controllers. The call in client.proto and the command in session.proto have the
 * same name and fields.
 * @param check throws for a call that is invalid in any cluster
 */
export function relayOperation<K extends CommandKind>(
  kind: K,
  check?: (value: CommandOf<K>["value"]) => void,
): (
  components: Components<"access" | "clock" | "controllerLink">,
  context: RequestContext,
  value: CommandOf<K>["value"],
) => Promise<ReplyOf<K>> {
  return async (components, context, value) => {
    check?.(value);
    return relay(components, context, kind, value);
  };
}

/** Runs `send` with a signal that aborts when the client disconnects (`signal`) or the connection is about to close (`draining`). */
async function sendUnlessAborted<T>(signal: AbortSignal, draining: AbortSignal, send: (until: AbortSignal) => Promise<T>): Promise<T> {
  const ended = new AbortController();
  const onDisconnect = (): void => ended.abort(signal.reason);
  const onDraining = (): void =>
    ended.abort(
      new ProtocolError(
        "NOT_COORDINATOR",
        "This broker is closing the connection or is short of memory; use another broker as the coordinator of the group",
      ),
    );
  if (signal.aborted) onDisconnect();
  if (draining.aborted) onDraining();
  signal.addEventListener("abort", onDisconnect);
  draining.addEventListener("abort", onDraining);
  try {
    return await send(ended.signal);
  } finally {
    signal.removeEventListener("abort", onDisconnect);
    draining.removeEventListener("abort", onDraining);
  }
}
