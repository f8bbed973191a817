import { requiredRights } from "@ottla/metadata";
import { kafka, ProtocolError } from "@ottla/protocol";
import { requireClusterRight } from "../../../../access/checks.ts";
import { withTimeout } from "../../../../operations/context.ts";
import { defineApi } from "../../api.ts";
import { noError, ResponseErrors } from "../response-errors.ts";

/**
 * Confirms that a controller is no longer a voter. Ottla stores no registration of a controller besides the set of voters, so nothing is
 * left to remove. An unknown id succeeds too, because `kafka-metadata-quorum.sh remove-controller --unregister` sends this request after
 * the cluster has forgotten the voter.
 */
export const unregisterController = defineApi({
  api: kafka.apis.unregisterController,
  versions: [0, 0],
  async handle(broker, { version, context, body: { controllerId } }) {
    try {
      requireClusterRight(broker.components, context, requiredRights.changeVoters);
      const { members } = await broker.operations.call("describeQuorum", withTimeout(broker.components, context), {});
      if (members.some(({ nodeId, voter }) => voter && nodeId === controllerId))
        throw new ProtocolError(
          "INVALID_REQUEST",
          `Cannot unregister controller ${controllerId}: it is a voter; remove it first, with kafka-metadata-quorum.sh remove-controller`,
        );
      return noError;
    } catch (error) {
      return new ResponseErrors(broker, kafka.apis.unregisterController, version).fromCaught(error);
    }
  },
});
