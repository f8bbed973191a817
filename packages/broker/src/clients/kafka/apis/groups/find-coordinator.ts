import { requiredRights } from "@ottla/metadata";
import { kafka, type pb, ProtocolError } from "@ottla/protocol";
import { authorizationError } from "../../../../access/checks.ts";
import { endpointsOf } from "../../../../operations/cluster/addresses.ts";
import type { Components } from "../../../../operations/components.ts";
import type { RequestContext } from "../../../../operations/context.ts";
import { withoutStackTracesIfMany } from "../../../../bulk.ts";
import { defineApi } from "../../api.ts";
import { brokerFor } from "../../rendezvous.ts";
import { wireCode } from "../../wire-error.ts";
import { checkItemCount } from "../limits.ts";

const GROUP = 0;
const TRANSACTION = 1;
const FIRST_VERSION_WITH_SEVERAL_KEYS = 4;

interface Coordinator {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/**
 * Names the broker to which a client must send requests about a group or a transactional id. Version 6 adds a key type for share
 * coordinators, which only Kafka's brokers ask for. Ottla has none, because its controllers store the progress of share groups.
 */
export const findCoordinator = defineApi({
  api: kafka.apis.findCoordinator,
  versions: [0, 6],
  handle({ components, kafkajs, metrics }, request) {
    const { version, context } = request;
    const { key, keyType, coordinatorKeys } = request.body;
    const count = checkItemCount("FindCoordinator", coordinatorKeys);
    const entryBroker = kafkajs.recognize("findCoordinator", request)?.entryBroker(context);
    const findBroker = entryBroker === undefined ? coordinatorFinder(components, context) : (): pb.BrokerEndpoint => entryBroker;
    const find = (each: string): Coordinator => {
      const found = keyAuthorizationError(components, context, each, keyType) ?? coordinatorOf(findBroker, each, keyType);
      if (!(found instanceof ProtocolError)) return found;
      metrics.countError("FindCoordinator", found.code);
      const errorCode = wireCode(kafka.apis.findCoordinator.name, version, found.error);
      return { nodeId: -1, host: "", port: -1, errorCode, errorMessage: found.message };
    };
    if (version >= FIRST_VERSION_WITH_SEVERAL_KEYS)
      return { coordinators: withoutStackTracesIfMany(count, () => coordinatorKeys.map((each) => ({ key: each, ...find(each) }))) };
    return find(key);
  },
});

/**
 * Finds the broker that clients are to use as the coordinator of a group. In fact every broker relays requests about groups to the
 * controllers. But all brokers name the same one, so that clients can ask it about many groups at once and each group is listed by one
 * broker.
 * @returns a function of the group id; its result is undefined while no live broker is reachable through the client's listener
 */
export function coordinatorFinder(
  components: Components<"config" | "image" | "nodeId">,
  context: RequestContext,
): (group: string) => pb.BrokerEndpoint | undefined {
  const live = endpointsOf(components, context, components.image.brokers.keys());
  return (group) => brokerFor(group, live);
}

/**
 * Returns a test of whether this broker is the coordinator of a group or transactional id, and so includes it in list responses. If there
 * is no coordinator, this broker includes it too.
 */
export function isCoordinatorFor(components: Components<"config" | "image" | "nodeId">, context: RequestContext): (key: string) => boolean {
  const find = coordinatorFinder(components, context);
  return (key) => (find(key)?.nodeId ?? components.nodeId) === components.nodeId;
}

/**
 * Null if the client is authorized for the group or transactional id. Also null for an unknown key type, which {@link coordinatorOf}
 * refuses.
 */
function keyAuthorizationError(
  components: Components<"access" | "image">,
  context: RequestContext,
  key: string,
  keyType: number,
): ProtocolError | null {
  if (keyType === GROUP) return authorizationError(components, context, requiredRights.findCoordinator, "group", key);
  return keyType === TRANSACTION ? authorizationError(components, context, requiredRights.findCoordinator, "transactionalId", key) : null;
}

function coordinatorOf(
  findBroker: (group: string) => pb.BrokerEndpoint | undefined,
  key: string,
  keyType: number,
): Coordinator | ProtocolError {
  if (keyType !== GROUP && keyType !== TRANSACTION)
    return new ProtocolError(
      "INVALID_REQUEST",
      `Cannot find a coordinator for key type ${keyType}: only groups (${GROUP}) and transactional ids (${TRANSACTION}) have one`,
    );
  const chosen = findBroker(key);
  if (chosen === undefined)
    return new ProtocolError("COORDINATOR_NOT_AVAILABLE", "No live broker is reachable through this listener: try again");
  return { nodeId: chosen.nodeId, host: chosen.host, port: chosen.port, errorCode: 0, errorMessage: null };
}
