// What each interface of the guides costs beside its plainest alternative: with default options, on a small and a large input, with 1 and
// with 100 partitions. Prints the ratios of wall time and of CPU time, worst first. Needs Linux.
// --only PATTERN: of the entries' names, such as "^http"  --rounds N: at most (3)  --minutes M: no round begins later (15)
// --scale F: multiplies the sizes of the inputs (1)  --partitions LIST (1,100)
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { installExtras } from "../scripts/support/extras.ts";

installExtras("test");
// The loader of TypeScript slows down every closure, so a plain Node.js measures the built packages, as users run them.
const program = fileURLToPath(new URL("support/interfaces/main.ts", import.meta.url));
process.exitCode = spawnSync(process.execPath, ["--expose-gc", program, ...process.argv.slice(2)], { stdio: "inherit" }).status ?? 1;
