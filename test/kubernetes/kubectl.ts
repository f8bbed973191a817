import { execFileSync } from "node:child_process";
import { parseArgs } from "node:util";
import type { Job } from "kubernetes-types/batch/v1.js";
import { render, statefulSetOf } from "./manifests.ts";
import type { Pods } from "./pods.ts";

const READY_WITHIN_MS = 120_000;
const OPTIONS = {
  namespace: { type: "string", short: "n" },
  kustomize: { type: "string", short: "k" },
  selector: { type: "string", short: "l" },
  "from-literal": { type: "string", multiple: true },
  "ignore-not-found": { type: "boolean" },
  cascade: { type: "string" },
  for: { type: "string" },
  timeout: { type: "string" },
} as const;

/** Does to the pods what Kubernetes would do for the `kubectl` commands of the manual's backup and restore. Any other command is an error. */
export class Kubectl {
  readonly #pods: Pods;
  readonly #namespace: string;
  /** The jobs that have completed, as `job/NAME`. */
  readonly #jobs = new Set<string>();

  constructor(pods: Pods, namespace: string) {
    this.#pods = pods;
    this.#namespace = namespace;
  }

  async follow(script: string): Promise<void> {
    // The shell splits the words and fills in the variables.
    const printed = execFileSync("bash", ["-c", `kubectl() { printf '%s\\t' "$@"; echo; }\n${script}`], { encoding: "utf8" });
    for (const line of printed.trim().split("\n")) await this.#run(line.trim().split("\t"));
  }

  async #run(args: string[]): Promise<unknown> {
    const pods = this.#pods;
    const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
    const command = positionals.join(" ");
    const [verb, kind = ""] = positionals;
    const name = positionals.at(-1) ?? "";
    const unknown = new Error(`Cannot imitate: kubectl ${args.join(" ")}`);
    if (values.namespace !== this.#namespace) throw unknown;

    if (/^create (secret generic|configmap) \S+$/.test(command)) {
      if (pods.variables.has(`${kind}/${name}`)) throw new Error(`The ${kind} ${name} exists already`);
      const pairs = (values["from-literal"] ?? []).map((literal) => literal.split(/=(.*)/s, 2));
      return pods.variables.set(`${kind}/${name}`, Object.fromEntries(pairs));
    }
    if (/^delete (secret|configmap|job) \S+$/.test(command)) {
      const existed = (kind === "job" ? this.#jobs : pods.variables).delete(`${kind}/${name}`);
      if (!existed && values["ignore-not-found"] !== true) throw new Error(`There is no ${kind} ${name}`);
      return undefined;
    }
    if (command === "delete statefulset ottla" && values.cascade === "foreground") return this.#stopAll();
    if (command === "delete pvc" && values.selector === "app.kubernetes.io/name=ottla") return pods.deleteAllDisks();
    // All together, which is quicker. The suite has tested an update of one pod after the other.
    if (command === "rollout restart statefulset/ottla") return Promise.all((await this.#stopAll()).map((each) => pods.start(each)));
    if (command === "rollout status statefulset/ottla") return pods.untilReady(pods.running, READY_WITHIN_MS);
    if (command === "apply" && values.kustomize !== undefined) return this.#apply(values.kustomize);
    // A job has ended by the time it is applied.
    if ((verb === "logs" || (verb === "wait" && values.for === "condition=complete")) && this.#jobs.has(name)) return undefined;
    throw unknown;
  }

  /** @returns the pods that were running */
  async #stopAll(): Promise<number[]> {
    const ordinals = this.#pods.running;
    await Promise.all(ordinals.map((ordinal) => this.#pods.stop(ordinal)));
    return ordinals;
  }

  async #apply(directory: string): Promise<void> {
    const objects = render(directory);
    const job = objects.find(({ kind }) => kind === "Job");
    if (job !== undefined) {
      await this.#pods.runJob(job as Job);
      this.#jobs.add(`job/${job.metadata.name}`);
      return;
    }
    const replicas = statefulSetOf(objects).spec?.replicas ?? 0;
    await Promise.all(Array.from({ length: replicas }, (_, ordinal) => this.#pods.start(ordinal)));
  }
}
