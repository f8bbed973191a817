import type { JSX } from "preact";

/** JSON as a tree whose branches open and close. */
export function JsonTree({ text }: { text: string }): JSX.Element {
  return <Branch name={null} json={parseKeepingNumbers(text)} isOpen />;
}

/** The source text of a JSON number, kept because JavaScript might round the number. */
class RawNumber {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

type Reviver = (key: string, value: unknown, context: { source?: string } | undefined) => unknown;

function parseKeepingNumbers(text: string): unknown {
  // Newer browsers pass the source text to the reviver; older ones show the parsed number, which may be rounded.
  const exact: Reviver = (_key, value, context) =>
    typeof value === "number" && context?.source !== undefined ? new RawNumber(context.source) : value;
  return JSON.parse(text, exact as Parameters<typeof JSON.parse>[1]) as unknown;
}

function Branch({ name, json, isOpen }: { name: string | null; json: unknown; isOpen: boolean }): JSX.Element {
  const label = name === null ? null : <span class="name">{name}: </span>;
  if (typeof json !== "object" || json === null || json instanceof RawNumber) {
    const text = json instanceof RawNumber ? json.text : (JSON.stringify(json) ?? "");
    return (
      <div class="leaf">
        {label}
        <span class={json instanceof RawNumber ? "number-value" : typeof json}>{text}</span>
      </div>
    );
  }
  const members = Object.entries(json);
  const [begin, end] = Array.isArray(json) ? ["[", "]"] : ["{", "}"];
  return (
    <details open={isOpen}>
      <summary>
        {label}
        {begin} {members.length} {end}
      </summary>
      {members.map(([member, child]) => (
        <Branch key={member} name={member} json={child} isOpen={members.length <= 20} />
      ))}
    </details>
  );
}
