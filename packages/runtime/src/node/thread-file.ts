import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { Worker, type WorkerOptions } from "node:worker_threads";

/** A module of a package that runs in a worker thread. */
export class ThreadFile {
  readonly #file: URL;
  readonly #isSource: boolean;
  /** False in a program that has bundled the package without this file. */
  readonly isAvailable: boolean;

  /** @param importer the `import.meta.url` of a module in the same directory as the file
   * @param name the file name, without its extension */
  constructor(importer: string, name: string) {
    this.#isSource = importer.endsWith(".ts");
    this.#file = new URL(`./${name}.${this.#isSource ? "ts" : "cjs"}`, importer);
    this.isAvailable = existsSync(fileURLToPath(this.#file));
  }

  /** Starts the worker thread, which does not keep the process alive. */
  start(workerData?: WorkerOptions["workerData"]): Worker {
    const worker = this.#isSource ? fromSource(this.#file.href, workerData) : new Worker(this.#file, { workerData });
    worker.unref();
    return worker;
  }
}

/** Tests run the packages from their sources, so the thread has to compile TypeScript too. */
function fromSource(file: string, workerData: unknown): Worker {
  const code = `const threads = require("node:worker_threads");
    const { compiler, file, data } = threads.workerData;
    threads.workerData = data;
    import(compiler).then(({ register }) => { register(); return import(file); });`;
  return new Worker(code, {
    eval: true,
    execArgv: ["--conditions=ottla-source"],
    workerData: { compiler: "tsx/esm/api", file, data: workerData },
  });
}
