// Draws the programs of examples/ in their pages. `npx tsx --conditions=ottla-source scripts/generate-pictures.ts [--check]`; --check only
// compares.
import { readFile, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { drawProgram, type Program } from "@ottla/streams";
import { swarms } from "../examples/earthquake-swarms/swarms.ts";
import { delays } from "../examples/flight-delays/delays.ts";
import { perMinute } from "../examples/sales-per-minute/sales.ts";

const programs: Readonly<Record<string, Program>> = {
  "earthquake-swarms": swarms,
  "flight-delays": delays,
  "sales-dashboard": perMinute,
  "sales-per-minute": perMinute,
};

for (const [example, program] of Object.entries(programs)) {
  const page = `examples/${example}/README.md`;
  const file = fileURLToPath(new URL(`../${page}`, import.meta.url));
  const text = await readFile(file, "utf8");
  const drawn = text.replace(/```mermaid\n[^`]*```/, () => `\`\`\`mermaid\n${drawProgram(program)}\n\`\`\``);
  if (drawn === text) continue;
  if (process.argv.includes("--check")) {
    console.error(`The picture in ${page} is not that of its program. Run npm run generate`);
    process.exitCode = 1;
  } else await writeFile(file, drawn);
}
