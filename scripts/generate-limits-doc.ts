// Writes the table of docs/reference/limits.md that lists everything that grows. With --check it only compares.
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { type Bound, bounds, formatAmount } from "../packages/metadata/src/bounds.ts";
import { writeGenerated } from "./support/write-generated.ts";

const PAGE = "docs/reference/limits.md";
const BEGIN = "<!-- Generated from packages/metadata/src/bounds.ts by npm run generate. Do not edit. -->";
const END = "<!-- End of the generated part. -->";

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

function table(scope: Bound["scope"]): string {
  const rows = Object.entries<Bound>(bounds)
    .filter(([, bound]) => bound.scope === scope)
    .map(([name, { items, unit, limit, cost, atLimit, remedy }]) => {
      const shownLimit = typeof limit === "number" ? formatAmount(limit, unit) : limit;
      return `| ${capitalized(items)} (\`${name}\`) | ${shownLimit} | ${cost} | ${capitalized(atLimit)}. | ${remedy ?? "No need"}. |`;
    });
  return [`| Per ${scope} | Limit | Cost of one | At the limit | To make room |`, "|---|---|---|---|---|", ...rows].join("\n");
}

const page = readFileSync(new URL(`../${PAGE}`, import.meta.url), "utf8");
const [begin, end] = [page.indexOf(BEGIN), page.indexOf(END)];
assert(begin >= 0 && end > begin, `${PAGE} must have the comments ${BEGIN} and ${END}`);
writeGenerated(PAGE, `${page.slice(0, begin)}${BEGIN}\n\n${table("cluster")}\n\n${table("node")}\n\n${page.slice(end)}`);
