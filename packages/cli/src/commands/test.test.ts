import { expect, test } from "vitest";
import { InterruptedError } from "../interrupt.ts";
import { run } from "../program.ts";

/** Runs `ottla test` with a program in JavaScript.
 * @returns its exit code, and what the command says */
async function ottlaTest(
  options: readonly string[],
  program: string,
  { interactive = false, signal = new AbortController().signal } = {},
): Promise<{ code: number; errors: string }> {
  let errors = "";
  const terminal = { interactive, write: async () => {}, error: (text: string) => void (errors += text) };
  const code = await run(["test", ...options, "--", process.execPath, "-e", program], { terminal, env: process.env, signal });
  return { code, errors };
}

const connects = `
  const [host, port] = process.env.KAFKA_BOOTSTRAP_SERVERS.split(",").at(-1).split(":");
  require("node:net").connect(port, host, () => process.exit(40 + process.env.KAFKA_BROKERS.split(",").length)).on("error", () => process.exit(1));`;

test("a program finds the cluster, and its exit code is that of the command", { tags: "slow" }, async () => {
  expect(await ottlaTest(["--brokers", "2", "--topic", "orders:3"], connects)).toEqual({ code: 42, errors: "" });
});

test("with --faults, the output gives the command that repeats the same faults", { tags: "slow" }, async () => {
  const { code, errors } = await ottlaTest(["--faults", "--seed", "7"], "setTimeout(() => process.exit(3), 50)");
  expect(code).toBe(3);
  expect(errors).toMatch(/^(\[.*\n)*\d+ faults injected; to repeat them: ottla test --faults --seed 7 -- …\n$/);
});

/** Runs a program with faults, and ends it at the first fault of a broker after it has called `ready`. */
async function withFirstFault(program: string): Promise<{ code: number; errors: string }> {
  const interrupted = new AbortController();
  let isReady = false;
  process.once("SIGUSR2", () => (isReady = true));
  let errors = "";
  const error = (text: string): void => {
    errors += text;
    if (isReady && /dies|hangs/.test(text)) setImmediate(() => interrupted.abort());
  };
  const endsOnSignal = `process.on("SIGTERM", () => process.exit(0)); setInterval(() => {}, 1000); const ready = () => process.kill(process.ppid, "SIGUSR2");`;
  const context = { terminal: { interactive: false, write: async () => {}, error }, env: process.env, signal: interrupted.signal };
  const code = await run(["test", "--faults", "--seed", "7", "--", process.execPath, "-e", endsOnSignal + program], context);
  return { code, errors };
}

test.skipIf(process.platform === "win32")(
  "an injected fault counts only if a client is connected, and a run without any fails",
  { tags: "slow" },
  async () => {
    expect(await withFirstFault("ready()")).toEqual({ code: 1, errors: expect.stringMatching(/^0 faults injected/m) });
    const client = `
    const [host, port] = process.env.KAFKA_BOOTSTRAP_SERVERS.split(",").at(-1).split(":");
    require("node:net").connect(port, host, ready);`;
    expect(await withFirstFault(client)).toEqual({ code: 0, errors: expect.stringMatching(/^[1-9]\d* faults injected/m) });
  },
);

test("what is wrong with the command line is said before a cluster starts", async () => {
  expect(await ottlaTest(["--topic", "orders:many"], "")).toMatchObject({ code: 2, errors: expect.stringContaining("--topic is many") });
  expect(await ottlaTest(["--seed", "7"], "")).toMatchObject({ code: 2, errors: expect.stringContaining("--faults") });
});

test.skipIf(process.platform === "win32").each([
  { received: "SIGINT", interactive: true, passedOn: "nothing" },
  { received: "SIGINT", interactive: false, passedOn: "SIGINT" },
  { received: "SIGTERM", interactive: true, passedOn: "SIGTERM" },
] as const)(
  "when ottla test receives $received it forwards $passedOn to the program (terminal: $interactive)",
  { tags: "slow" },
  async ({ received, interactive, passedOn }) => {
    const interrupted = new AbortController();
    process.once("SIGUSR2", () => interrupted.abort(new InterruptedError("", received)));
    const codes = { nothing: 40, SIGINT: 41, SIGTERM: 42 };
    const program = `
    process.on("SIGINT", () => process.exit(41)).on("SIGTERM", () => process.exit(42));
    process.kill(process.ppid, "SIGUSR2");
    setTimeout(() => process.exit(40), 1000);`;
    expect(await ottlaTest([], program, { interactive, signal: interrupted.signal })).toMatchObject({ code: codes[passedOn] });
  },
);
