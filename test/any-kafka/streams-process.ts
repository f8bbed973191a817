// A process of a stream program that stops itself within a transaction: streams-process.ts BOOTSTRAP ID STATE_DIRECTORY GUARANTEE SESSION_MS
import { run, type RunOptions } from "@ottla/streams";
import { countWords } from "./streams-program.ts";

const [bootstrap = "", id = "", stateDirectory, guarantee, sessionTimeoutMs] = process.argv.slice(2);
const program = countWords(id, (word) => {
  if (word === "pause") process.kill(process.pid, "SIGSTOP");
});
const options = { guarantee: guarantee as RunOptions["guarantee"] & string, sessionTimeoutMs: Number(sessionTimeoutMs) };
await run(program, { bootstrap, id, stateDirectory, logger: false, ...options });
process.send?.("running");
