import { isRebalancing } from "@ottla/protocol";

export { memberName, partitionName } from "@ottla/protocol";

export function stateText(state: string): string {
  return isRebalancing(state) ? "Rebalancing" : state;
}
