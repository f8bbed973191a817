// npm run bench NAME [options]: runs one benchmark; without a name lists them, each with how its file begins.
import { readdirSync, readFileSync } from "node:fs";
import { alignColumns } from "../packages/cli/src/output/table.ts";

const names = readdirSync(import.meta.dirname)
  .filter((file) => file.endsWith(".ts") && file !== "main.ts")
  .map((file) => file.slice(0, -".ts".length));
const [name = ""] = process.argv.splice(2, 1);
if (names.includes(name)) await import(`./${name}.ts`);
else {
  if (name !== "") console.error(`There is no benchmark "${name}"; there are:`);
  const rows = names.map((each) => {
    const source = readFileSync(`${import.meta.dirname}/${each}.ts`, "utf8");
    const about =
      /^(?:\/\/ .*\n)+/
        .exec(source)?.[0]
        .replaceAll(/\n?\/\/ /g, " ")
        .trim() ?? "";
    return [each, about.split(/[:;.](?: |$)/)[0] ?? ""];
  });
  console.log(alignColumns(rows).join("\n"));
  process.exitCode = name === "" ? 0 : 2;
}
