import type { GlobalTable } from "../program/global-table.ts";
import { checkedKey } from "../program/keys.ts";
import { type StreamRecord, withValue } from "../record.ts";
import { Step, type TopicUse } from "../program/step.ts";
import { checkedSync } from "../program/synchronous.ts";
import type { TableInternals } from "../program/table-internals.ts";
import type { StepTime } from "../state/step-time.ts";

interface LookupJoin {
  /** The name of the operator, for descriptions and error messages. */
  readonly kind: string;
  /** The step (a node of the topology) that emits the records of the stream. */
  readonly input: Step;
  /** Whether records without a match are emitted too, as in a left join. */
  readonly isOuter: boolean;
  /** The user's joiner. Its result is passed through `checkedSync`, which throws if it is a promise. */
  pair(value: unknown, match: unknown): unknown;
}

export interface StreamTableJoin extends LookupJoin {
  /** The table. Its keys are those of the records. */
  readonly table: TableInternals<unknown, unknown>;
  /**
   * Whether a record without a key is counted as dropped. False if the key comes from a user's function, which may return null on purpose.
   */
  readonly needsKey: boolean;
  /** The internal topic in which the stream's records wait, if the table can only be computed after they have been processed. */
  readonly queue: TopicUse;
}

/** Joins each record of a stream with the value that a table has for its key. */
export function streamTableJoin({ kind, input, isOuter, pair, table, needsKey, queue }: StreamTableJoin): Step {
  // A versioned table has `former`: the steps that store its earlier values, so that a record is joined with the value at its timestamp.
  const { former = [] } = table;
  return new Step({
    kind,
    inputs: [input, table.step, ...former.map(({ step }) => step)],
    queue,
    recordInputs: [input],
    open(context) {
      const lookup = table.lookup(context);
      let times: readonly StepTime[] | null = null;
      return {
        take(record: StreamRecord, inputIndex: number) {
          if (inputIndex !== 0) return; // only input 0, the stream, produces output
          if (record.key === null && needsKey && !isOuter) return context.dropped("no key");
          // Each step in `former` has a stream time, from which the retention of its earlier values counts. That time follows the records
          // that look values up, so it is advanced here.
          times ??= context.otherTimes(former.map((values) => values.times));
          for (const time of times) time.observe(record.timestamp);
          const match = record.key === null ? null : lookup.get(record.key, record.timestamp);
          if (match !== null || isOuter) context.forward(withValue(record, checkedSync(pair(record.value, match), kind)));
        },
      };
    },
  });
}

export interface GlobalTableJoin extends LookupJoin {
  readonly table: GlobalTable<unknown, unknown>;
  /** Chooses the key to look up. */
  key(value: unknown, record: StreamRecord): unknown;
}

/** Joins each record of a stream with the global table's value for the key that the function `key` returns. */
export function globalTableJoin({ kind, input, isOuter, pair, table, key }: GlobalTableJoin): Step {
  return new Step({
    kind: `${kind} with ${table.topic.name}`,
    inputs: [input],
    looksIn: table, // declares that this step looks values up in the global table
    open: ({ globals, forward }) => ({
      take(record: StreamRecord) {
        const chosen = checkedKey(key(record.value, record), kind);
        const match = chosen === null ? null : globals.get(table, chosen);
        if (match !== null || isOuter) forward(withValue(record, checkedSync(pair(record.value, match), kind)));
      },
    }),
  });
}
