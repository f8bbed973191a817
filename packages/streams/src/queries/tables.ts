import type { Plan, Stage } from "../program/plan.ts";
import type { Step } from "../program/step.ts";
import type { Table } from "../dsl/table.ts";
import { describeContent } from "../state/store.ts";

export type AnyTable = Table<unknown, unknown>;

/** A table with the name that queries use for it. This name is the same in every process of the program. */
export interface NamedTable {
  readonly name: string;
  readonly table: AnyTable;
  /** The sub-topology that contains the table's step. */
  readonly stage: Stage;
  /**
   * Describes what the table contains. Processes compare this text, because another version of the program may use the same name for a
   * different table.
   */
  readonly meaning: string;
}

/**
 * Names the tables of a program. A table with a store takes the store's name, such as `count-orders`. A table computed from another appends
 * the kind of its step, such as `count-orders.filter`.
 */
export function tablesOf({ stages }: Plan): ReadonlyMap<string, NamedTable> {
  const tables = new Map<string, NamedTable>();
  const found = stages.flatMap((stage) => stage.steps.flatMap(({ table }) => (table === null ? [] : [{ stage, table }])));
  const hasStore = ({ table }: { readonly table: AnyTable }): boolean => table.internals.step.stores.length > 0;
  // Tables with a store are named first. A name that is taken gets the suffix -2, -3 and so on.
  for (const each of [...found.filter(hasStore), ...found.filter((each) => !hasStore(each))]) {
    const { step, name: storeName } = each.table.internals;
    const base = hasStore(each) ? storeName : `${storeName}.${step.kind}`;
    let name = base;
    for (let count = 2; tables.has(name); count++) name = `${base}-${count}`;
    tables.set(name, { ...each, name, meaning: meaningOf(step) });
  }
  return tables;
}

/** Describes a step's table: by what its store holds and in which codecs, or, without a store, by the kind of the step and its inputs. */
function meaningOf({ kind, inputs, stores: [store] }: Step): string {
  return store === undefined ? `${kind} of (${inputs.map(meaningOf).join(", ")})` : describeContent(store);
}
