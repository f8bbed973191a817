import { expect } from "vitest";
import { run } from "../../packages/cli/src/program.ts";

/** Runs `ottla console` until it has printed its URL. Disposing it is Ctrl-C. */
export async function runConsole(args: readonly string[], env: Record<string, string>): Promise<{ url: string } & AsyncDisposable> {
  const interrupt = new AbortController();
  let errors = "";
  let onPrinted = (_: string): void => {};
  const printed = new Promise<string>((resolve) => (onPrinted = resolve));
  const terminal = {
    interactive: false,
    write: async (text: unknown) => onPrinted(String(text)),
    error: (text: string) => void (errors += text),
  };
  const code = run(["console", ...args], { terminal, env, signal: interrupt.signal });
  const text = await Promise.race([printed, code.then((exit) => Promise.reject(new Error(`exit ${exit}: ${errors}`)))]);
  return {
    url: /http:\S+/.exec(text)?.[0] ?? "",
    async [Symbol.asyncDispose]() {
      interrupt.abort();
      expect([await code, errors]).toEqual([0, ""]);
    },
  };
}
