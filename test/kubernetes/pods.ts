import { execFile } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, rmSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import type { Job } from "kubernetes-types/batch/v1.js";
import type { Probe, Volume } from "kubernetes-types/core/v1.js";
import { type KubernetesObject, serviceOf, statefulSetOf } from "./manifests.ts";
import type { Names } from "./names.ts";
import { type Pod, podOf, podOfJob } from "./pod.ts";

const run = promisify(execFile);
const PROBE_EVERY_MS = 250;

export interface PodsOptions {
  readonly objects: readonly KubernetesObject[];
  readonly namespace: string;
  readonly image: string;
  /** The network of the engine, and addresses in it that are free. */
  readonly network: string;
  readonly addresses: readonly string[];
  /** For the disks. */
  readonly directory: string;
  readonly names: Names;
  /** The directories of secrets, by their names. */
  readonly secrets?: Readonly<Record<string, string>>;
}

interface Running {
  readonly pod: Pod;
  readonly address: string;
  ready: boolean;
}

/** Does with containers what Kubernetes does with the pods of a StatefulSet: gives them their variables, disks, rights, names and
 * addresses, asks their probes and ends them. Each start gets another address, preferably the one that another pod had last. */
export class Pods implements AsyncDisposable {
  /** The secrets and config maps from which pods get variables when they start, as `secret/NAME` and `configmap/NAME`. */
  readonly variables = new Map<string, Readonly<Record<string, string>>>();
  readonly #options: PodsOptions;
  /** Addresses that no pod has, with the one that had it last. */
  readonly #free: { readonly address: string; readonly formerly: number | null }[];
  readonly #running = new Map<number, Running>();
  readonly #probing: Promise<void>;
  #isOver = false;

  constructor(options: PodsOptions) {
    this.#options = options;
    this.#free = options.addresses.map((address) => ({ address, formerly: null }));
    this.#probing = this.#probe();
  }

  address(ordinal: number): string | undefined {
    return this.#running.get(ordinal)?.address;
  }

  get ready(): number[] {
    return [...this.#running].flatMap(([ordinal, { ready }]) => (ready ? ordinal : []));
  }

  get running(): number[] {
    return [...this.#running.keys()];
  }

  async start(ordinal: number): Promise<void> {
    const { objects, namespace } = this.#options;
    const pod = podOf(statefulSetOf(objects), ordinal, { namespace, variables: this.variables });
    const address = this.#takeAddress(ordinal);
    await run("docker", ["run", "--detach", "--name", this.#nameOf(ordinal), "--ip", address, ...this.#runArguments(pod)]);
    this.#running.set(ordinal, { pod, address, ready: false });
    this.#publish();
  }

  /** Runs the pod of a job to its end.
   * @throws Error with its output if it fails */
  async runJob(job: Job): Promise<void> {
    const { namespace, network } = this.#options;
    const pod = podOfJob(job, { namespace, variables: this.variables });
    await run("docker", ["run", "--rm", "--name", `${network}-job`, ...this.#runArguments(pod)]);
  }

  /** As `kubectl delete pod`, without the new pod that Kubernetes makes: the process hears SIGTERM, and has the grace period to end.
   * @returns how long that took
   * @throws Error when it had to be killed */
  async stop(ordinal: number): Promise<number> {
    const found = this.#running.get(ordinal);
    if (found === undefined) throw new Error(`Pod ${ordinal} does not run`);
    const startedMs = performance.now();
    found.ready = false;
    this.#running.delete(ordinal);
    this.#publish();
    const name = this.#nameOf(ordinal);
    await run("docker", ["stop", "--time", String(found.pod.spec.terminationGracePeriodSeconds), name]);
    const { stdout } = await run("docker", ["inspect", "--format", "{{.State.ExitCode}}", name]);
    if (stdout.trim() !== "0") throw new Error(`Pod ${ordinal} ended with exit code ${stdout.trim()}:\n${await this.log(ordinal)}`);
    await run("docker", ["rm", name]);
    this.#free.push({ address: found.address, formerly: ordinal });
    return performance.now() - startedMs;
  }

  /** Waits until the readiness probes of all these pods succeed.
   * @returns how long that took */
  async untilReady(ordinals: readonly number[], withinMs: number): Promise<number> {
    const startedMs = performance.now();
    for (;;) {
      const waiting = ordinals.filter((ordinal) => this.#running.get(ordinal)?.ready !== true);
      const tookMs = performance.now() - startedMs;
      if (waiting.length === 0) return tookMs;
      if (tookMs > withinMs) {
        // The cause may be in a pod that is ready.
        const logs = await Promise.all(this.running.map(async (ordinal) => `Pod ${ordinal}:\n${await this.log(ordinal)}`));
        throw new Error(`Pods ${waiting.join(", ")} are not ready after ${withinMs} ms.\n${logs.join("")}`);
      }
      await delay(PROBE_EVERY_MS);
    }
  }

  /** As `kubectl delete pvc` once the pod has ended. */
  deleteDisk(ordinal: number): void {
    rmSync(this.#diskOf(`data-ottla-${ordinal}`), { recursive: true });
  }

  deleteAllDisks(): void {
    if (this.#running.size > 0) throw new Error(`The disks of pods ${this.running.join(", ")} are in use`);
    rmSync(this.#options.directory, { recursive: true });
  }

  /** As `kubectl exec`. */
  async exec(ordinal: number, ...command: string[]): Promise<string> {
    return (await run("docker", ["exec", this.#nameOf(ordinal), ...command])).stdout;
  }

  async log(ordinal: number): Promise<string> {
    const { stdout, stderr } = await run("docker", ["logs", "--tail", "30", this.#nameOf(ordinal)]);
    return stdout + stderr;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#probing;
    const names = [...this.#running.keys()].map((ordinal) => this.#nameOf(ordinal));
    if (names.length > 0) await run("docker", ["rm", "--force", ...names]);
  }

  #takeAddress(ordinal: number): string {
    const at = this.#free.findLastIndex(({ formerly }) => formerly !== ordinal);
    const [taken] = this.#free.splice(at, 1);
    if (at < 0 || taken === undefined) throw new Error("No other address is free");
    return taken.address;
  }

  #nameOf(ordinal: number): string {
    return `${this.#options.network}-${ordinal}`;
  }

  #diskOf(claim: string): string {
    return join(this.#options.directory, claim);
  }

  #runArguments(pod: Pod): string[] {
    const { image, network, names } = this.#options;
    const { spec, container, environment } = pod;
    const { runAsUser, runAsGroup } = spec.securityContext ?? {};
    return [
      ...["--hostname", pod.name, "--network", network, "--no-healthcheck"],
      ...["--user", `${runAsUser}:${runAsGroup}`, "--security-opt", "no-new-privileges", "--cap-drop", "ALL", "--read-only"],
      ...(spec.shareProcessNamespace === true ? ["--init"] : []),
      ...["--memory", String(container.resources?.limits?.["memory"]).replace("Gi", "g")],
      ...names.mounts.flatMap((mount) => ["--volume", mount]),
      ...(container.volumeMounts ?? []).flatMap(({ name, mountPath }) => this.#mount(pod, name, mountPath)),
      ...Object.entries(environment).flatMap(([name, value]) => ["--env", `${name}=${value}`]),
      image,
      ...pod.args,
    ];
  }

  #mount({ spec, name: podName }: Pod, name: string, path: string): string[] {
    const volume = spec.volumes?.find((each) => each.name === name);
    if (volume?.emptyDir !== undefined) return ["--tmpfs", path];
    if (volume?.secret !== undefined) return ["--volume", `${this.#secretOf(volume)}:${path}:ro`];
    const disk = this.#diskOf(volume?.persistentVolumeClaim?.claimName ?? `${name}-${podName}`);
    // A new disk belongs to root, has a directory of its file system, and is opened to the group.
    mkdirSync(join(disk, "lost+found"), { recursive: true, mode: 0o700 });
    chownSync(disk, 0, spec.securityContext?.fsGroup ?? 0);
    chmodSync(disk, 0o2775);
    return ["--volume", `${disk}:${path}`];
  }

  #secretOf({ secret }: Volume): string {
    const directory = this.#options.secrets?.[secret?.secretName ?? ""];
    if (directory === undefined) throw new Error(`There is no secret ${secret?.secretName}`);
    return directory;
  }

  /** The names of the headless service, and of the one for clients, which has only pods that are ready. */
  #publish(): void {
    const { objects, namespace, names } = this.#options;
    const headless = serviceOf(objects, "ottla");
    const pods = [...this.#running.values()];
    const published = headless.spec?.publishNotReadyAddresses === true ? pods : pods.filter(({ ready }) => ready);
    names.publish([
      ...published.map(({ pod, address }) => ({ names: `${pod.name}.ottla ${pod.name}.ottla.${namespace}.svc`, address })),
      ...pods.filter(({ ready }) => ready).map(({ address }) => ({ names: `ottla-bootstrap.${namespace}.svc`, address })),
    ]);
  }

  async #probe(): Promise<void> {
    for (; !this.#isOver; await delay(PROBE_EVERY_MS))
      await Promise.all(
        [...this.#running.values()].map(async (each) => {
          const ready = await succeeds(each.address, each.pod.container.readinessProbe);
          if (ready === each.ready) return;
          each.ready = ready;
          this.#publish();
        }),
      );
  }
}

function succeeds(address: string, probe: Probe | undefined): Promise<boolean> {
  const { path, scheme } = probe?.httpGet ?? {};
  const { get } = scheme === "HTTPS" ? https : http;
  const request = {
    host: address,
    port: 9094,
    path,
    timeout: 1000 * (probe?.timeoutSeconds ?? 1),
    agent: false,
    rejectUnauthorized: false,
  };
  return new Promise((resolve) => {
    const asked = get(request, (answer) => {
      answer.resume();
      resolve(answer.statusCode === 200);
    });
    asked.on("timeout", () => asked.destroy()).on("error", () => resolve(false));
  });
}
