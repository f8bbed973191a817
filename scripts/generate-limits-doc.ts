// Writes the tables of everything that grows: the limits into the manual, and the costs into the internals.
// With --check it only compares.
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { type Bound, bounds, formatAmount } from "../packages/metadata/src/bounds.ts";
import { writeGenerated } from "./support/write-generated.ts";

const BEGIN = "<!-- Generated from packages/metadata/src/bounds.ts by npm run generate. Do not edit. -->";
const END = "<!-- End of the generated part. -->";

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

const rows = Object.entries<Bound>(bounds);

function limitTable(scope: Bound["scope"]): string {
  const lines = rows
    .filter(([, bound]) => bound.scope === scope)
    .map(([name, { items, unit, limit, atLimit, remedy }]) => {
      const shownLimit = typeof limit === "number" ? formatAmount(limit, unit) : limit;
      return `| ${capitalized(items)} (\`${name}\`) | ${shownLimit} | ${remedy ? "" : "Harmless. "}${capitalized(atLimit)}. |`;
    });
  return [`| Per ${scope} | Limit | At the limit |`, "|---|---|---|", ...lines].join("\n");
}

function costTable(): string {
  const lines = rows.map(([name, { cost, remedy }]) => `| \`${name}\` | ${cost} | ${remedy ?? "No need"}. |`);
  return ["| Name | Cost of one | To make room |", "|---|---|---|", ...lines].join("\n");
}

function writeInto(path: string, tables: string): void {
  const page = readFileSync(new URL(`../${path}`, import.meta.url), "utf8");
  const [begin, end] = [page.indexOf(BEGIN), page.indexOf(END)];
  assert(begin >= 0 && end > begin, `${path} must have the comments ${BEGIN} and ${END}`);
  writeGenerated(path, `${page.slice(0, begin)}${BEGIN}\n\n${tables}\n\n${page.slice(end)}`);
}

writeInto("docs/reference/limits.md", `${limitTable("cluster")}\n\n${limitTable("node")}`);
writeInto("docs/internals/mechanisms/growth.md", costTable());
