import { ProtocolError } from "@ottla/protocol";
import { splitList } from "@ottla/settings";
import { METADATA_VERSION, metadataVersionOf } from "../cluster/metadata-version.ts";
import type { State } from "../state/state.ts";

const LEVEL_WITH_ANY_POLICY = 18;

/** A node that does not support level 18 stops at a cleanup.policy that is empty or names a policy twice.
 * @param settings as they would be stored
 * @throws ProtocolError INVALID_CONFIG */
export function checkCleanupPolicy(state: State, settings: ReadonlyMap<string, string>): void {
  const value = settings.get("cleanup.policy");
  if (value === undefined || metadataVersionOf(state) >= LEVEL_WITH_ANY_POLICY) return;
  const policies = splitList(value);
  if (policies.length > 0 && new Set(policies).size === policies.length) return;
  throw new ProtocolError(
    "INVALID_CONFIG",
    `Cannot set cleanup.policy to ${JSON.stringify(value)}: an empty or repeated policy needs ${METADATA_VERSION} ${LEVEL_WITH_ANY_POLICY}, and the cluster runs ${metadataVersionOf(state)}; upgrade all nodes, then run "ottla feature upgrade"`,
  );
}
