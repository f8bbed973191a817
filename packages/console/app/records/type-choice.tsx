import type { BinaryType } from "@ottla/protocol";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { preference, setPreference } from "../preferences.ts";
import { useTarget } from "../target.ts";
import { type Part, possibleTypes, typeTitles } from "./binary-fields.ts";
import type { DisplayRecord } from "./record-store.ts";

const STORED = "stored";

interface TypeChoice {
  readonly part: Part;
  readonly type: BinaryType | null;
  readonly guess: BinaryType | null;
  readonly fitting: readonly BinaryType[];
  choose(value: string): void;
}

/** The type that the user chose for the keys or values of this topic before, or else a guess. */
export function useTypeChoice(records: readonly DisplayRecord[], part: Part): TypeChoice {
  const name = `${part} type ${useTarget().name} ${records[0]?.topic}`;
  const [, setChanges] = useState(0);
  const { fitting, guess } = useMemo(() => possibleTypes(records, part), [records, part]);
  const chosen = preference(name);
  const choose = (value: string): void => {
    setPreference(name, value === guess ? null : value);
    setChanges((changes) => changes + 1);
  };
  return { part, type: chosen === null ? guess : (fitting.find((type) => type === chosen) ?? null), guess, fitting, choose };
}

/** Nothing if no record has the length of a type. */
export function TypeSelect({ choice: { part, type, guess, fitting, choose } }: { choice: TypeChoice }): JSX.Element | null {
  if (fitting.length === 0) return null;
  return (
    <label class="quiet">
      {part === "key" ? "Keys as" : "Values as"}{" "}
      <select value={type ?? STORED} onChange={(event) => choose(event.currentTarget.value)}>
        <option value={STORED}>stored</option>
        {fitting.map((each) => (
          <option key={each} value={each}>
            {typeTitles[each]}
            {each === guess ? " (guessed)" : ""}
          </option>
        ))}
      </select>
    </label>
  );
}
