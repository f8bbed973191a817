import { kafka, pb, ProtocolError } from "@ottla/protocol";
import { controllerAmong } from "../../../../operations/cluster/addresses.ts";
import { type RequestContext, withTimeout } from "../../../../operations/context.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { authorizedOnCluster } from "./authorized-operations.ts";
import { noError, ResponseErrors } from "../response-errors.ts";

/** The calls for the verdict take a few dozen bytes, and decoding a call of megabytes takes many times its size. */
const NATIVE_CALL_MAX_BYTES = 4096;

const BROKER_ENDPOINTS = 1;
const CONTROLLER_ENDPOINTS = 2;

export const describeCluster = defineApi<kafka.DescribeClusterRequest, kafka.DescribeClusterResponse>({
  api: kafka.apis.describeCluster,
  versions: [0, 2],
  handle,
});

async function handle(
  broker: KafkaComponents,
  { version, context, body }: KafkaRequest<kafka.DescribeClusterRequest>,
): Promise<kafka.DescribeClusterResponse> {
  const { endpointType, includeFencedBrokers, includeClusterAuthorizedOperations, nativeCall } = body;
  const responseErrors = new ResponseErrors(broker, kafka.apis.describeCluster, version);
  try {
    if (nativeCall !== null)
      return { ...noError, clusterId: "", brokers: [], nativeAnswer: await answerNativeCall(broker, context, nativeCall) };
    if (endpointType === CONTROLLER_ENDPOINTS)
      throw new ProtocolError(
        "MISMATCHED_ENDPOINT_TYPE",
        "The controllers have no listener for Kafka's clients: ask a broker (--bootstrap-server)",
      );
    if (endpointType !== BROKER_ENDPOINTS)
      throw new ProtocolError(
        "UNSUPPORTED_ENDPOINT_TYPE",
        `There are no endpoints of type ${endpointType}: use type ${BROKER_ENDPOINTS} for brokers`,
      );
    const { clusterId, nodes } = broker.operations.call("describeCluster", withTimeout(broker.components, context), {});
    const reachable = nodes.filter(({ broker: isBroker, host, fenced }) => isBroker && host !== "" && (includeFencedBrokers || !fenced));
    const brokers = reachable.map(({ nodeId, host, port, rack, fenced }) => ({
      brokerId: nodeId,
      host,
      port,
      rack: rack === "" ? null : rack,
      isFenced: fenced,
    }));
    // Clients cannot reach the controllers. So a broker is reported as the controller, and relays the requests meant for the controllers.
    const controllerId = controllerAmong(
      brokers.filter(({ isFenced }) => !isFenced).map(({ brokerId: nodeId }) => ({ nodeId })),
      broker.components,
    );
    const authorized = includeClusterAuthorizedOperations
      ? { clusterAuthorizedOperations: authorizedOnCluster(broker.components, context) }
      : {};
    return { ...noError, endpointType, clusterId, controllerId, brokers, ...authorized };
  } catch (error) {
    return { ...responseErrors.fromCaught(error), endpointType, clusterId: "", brokers: [] };
  }
}

/** Answers a call of client.proto, with the same checks of the user's permissions as over gRPC. */
async function answerNativeCall(broker: KafkaComponents, context: RequestContext, encoded: Uint8Array): Promise<Uint8Array> {
  const call = decodeCall(encoded);
  if (!kafka.NATIVE_CALLS.has(call.case ?? ""))
    throw new ProtocolError("UNSUPPORTED_VERSION", "A Kafka listener does not serve this call: use a gRPC listener");
  const answer = await broker.operations.answer(withTimeout(broker.components, context), call);
  return pb.CallResponse.encode({ correlationId: 0, errorCode: 0, errorMessage: "", answer });
}

function decodeCall(encoded: Uint8Array): pb.CallRequest["call"] {
  if (encoded.length > NATIVE_CALL_MAX_BYTES)
    throw new ProtocolError(
      "MESSAGE_TOO_LARGE",
      `The call in the tagged field 10000 of DescribeCluster has ${encoded.length} bytes; at most ${NATIVE_CALL_MAX_BYTES} are allowed. Send it to a gRPC listener`,
    );
  try {
    return pb.CallRequest.decode(encoded).call;
  } catch (cause) {
    throw new ProtocolError("INVALID_REQUEST", "The tagged field 10000 of DescribeCluster is not a CallRequest of client.proto", { cause });
  }
}
