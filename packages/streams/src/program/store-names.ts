import { OptionError } from "@ottla/client";
import type { StoreDefinition } from "../state/store.ts";

/** Checks that no two steps have stores with the same name.
 * @throws OptionError that says where to give another name */
export function checkStoreNames(stores: Iterable<StoreDefinition>): void {
  const byName = new Map<string, StoreDefinition>();
  const duplicates: StoreDefinition[] = [];
  for (const store of stores) {
    if ((byName.get(store.name) ?? store) !== store) duplicates.push(store);
    byName.set(store.name, store);
  }
  // Report the shortest duplicate: the additional stores of a step are named after its main store, with a suffix.
  const [first] = duplicates.sort((one, other) => one.name.length - other.name.length);
  if (first === undefined) return;
  const { name, meaning, naming } = first;
  if (meaning === "table")
    throw new OptionError(
      "program",
      `Two tables read "${name}": create one with table() and use it for both; use map to convert its values`,
    );
  const example = naming?.example ?? 'count({ name: "…" })';
  throw new OptionError(
    "name",
    `Two parts of the program are named "${naming?.name ?? name}": give one a name of its own, as in ${example}`,
  );
}
