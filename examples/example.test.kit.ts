import { spawn, type ChildProcess } from "node:child_process";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { bundled } from "../scripts/support/bundle-options.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
/** The paths of the examples that were bundled already. */
const bundles = new Map<string, Promise<string>>();

interface End {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** An example in a process of its own. */
export class Program implements AsyncDisposable {
  /** What it has printed so far, errors included. */
  output = "";
  /** Resolves when it has ended. */
  readonly ended: Promise<End>;
  readonly #child: ChildProcess;
  readonly #waiting: (() => void)[] = [];
  #hasEnded = false;

  private constructor(child: ChildProcess) {
    this.#child = child;
    for (const stream of [child.stdout, child.stderr])
      stream?.setEncoding("utf8").on("data", (text: string) => {
        this.output += text;
        this.#wake();
      });
    this.ended = new Promise((resolve) =>
      child.once("close", (code, signal) => {
        this.#hasEnded = true;
        resolve({ code, signal });
        this.#wake();
      }),
    );
  }

  /** @param file below `examples` */
  static async start(
    file: string,
    args: readonly string[],
    bootstrap: readonly string[],
    variables: Readonly<Record<string, string>> = {},
  ): Promise<Program> {
    const env = { ...process.env, ...variables, OTTLA_BOOTSTRAP: bootstrap.join(",") };
    const bundle = bundles.get(file) ?? bundleExample(file);
    bundles.set(file, bundle);
    return new Program(spawn(process.execPath, [await bundle, ...args], { env, stdio: ["ignore", "pipe", "pipe"] }));
  }

  /** Resolves once the program has printed this.
   * @throws Error with its output if it ends before */
  async printed(pattern: RegExp): Promise<void> {
    while (!pattern.test(this.output)) {
      if (this.#hasEnded) throw new Error(`The program ended before it printed ${pattern}:\n${this.output}`);
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Resolves when it has ended. */
  end(signal: NodeJS.Signals): Promise<End> {
    this.#child.kill(signal);
    return this.ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end("SIGKILL");
  }
}

/** Makes one file of the example and the sources it needs, which starts several times as fast as through tsx. */
async function bundleExample(file: string): Promise<string> {
  // Below the example, where it finds the packages that only it needs.
  const outfile = join(root, "examples", dirname(file), "node_modules/.cache", `${basename(file)}.mjs`);
  await build({
    ...bundled,
    external: [...bundled.external, "@duckdb/node-api", "@electric-sql/pglite"],
    format: "esm",
    supported: {},
    define: {},
    banner: { js: 'import { createRequire as requireFrom } from "node:module"; const require = requireFrom(import.meta.url);' },
    entryPoints: [join(root, "examples", file)],
    outfile,
  });
  return outfile;
}
