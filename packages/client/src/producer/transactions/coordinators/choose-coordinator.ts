import { kafka } from "@ottla/protocol";
import type { CallLimits } from "../../../connection/cluster.ts";
import type { Coordinator, CoordinatorOptions } from "../coordinator.ts";
import { CoordinatorV1 } from "./coordinator-v1.ts";
import { CoordinatorV2, V2_VERSIONS } from "./coordinator-v2.ts";
import { OttlaCoordinator } from "./ottla-coordinator.ts";

/** Returns the newest transaction protocol that the cluster has. It keeps working if the cluster's `transaction.version` changes. */
export async function chooseCoordinator(options: CoordinatorOptions, limits: CallLimits): Promise<Coordinator> {
  const { cluster } = options;
  if ((await cluster.protocol(limits)) === "grpc") return new OttlaCoordinator(options);
  const hasV2 =
    cluster.kafka.featureLevel("transaction.version") >= 2 &&
    cluster.kafka.supports(kafka.apis.produce, V2_VERSIONS.produce) &&
    cluster.kafka.supports(kafka.apis.endTxn, V2_VERSIONS.endTxn) &&
    cluster.kafka.supports(kafka.apis.txnOffsetCommit, V2_VERSIONS.txnOffsetCommit);
  return hasV2 ? new CoordinatorV2(options) : new CoordinatorV1(options);
}
