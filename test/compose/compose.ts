import { execFile, execFileSync } from "node:child_process";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { whyNot } from "../compat/rig/tools.ts";

const run = promisify(execFile);
const root = join(dirname(fileURLToPath(import.meta.url)), "../..");
export const project = "ottla-test";
/** As in the Dockerfile. */
export const base = "node:26-bookworm-slim";
const buildTimeoutMs = 600_000;
const pauseAttempts = 10;

export type ComposeFile = "docker-compose.yml" | "docker-compose.secure.yml";

/** One of the repository's compose files as it is, under a project name of its own. */
export class Compose implements AsyncDisposable {
  /** As both files publish them on the host. */
  readonly bootstrap = ["localhost:9093", "localhost:9193", "localhost:9293"];

  readonly #command = composeCommand();

  readonly #file: ComposeFile;

  readonly kafkaBootstrap = ["localhost:9092", "localhost:9192", "localhost:9292"];

  private constructor(file: ComposeFile) {
    this.#file = file;
  }

  /** What this machine lacks; null: nothing. */
  static whyNot(): string | null {
    try {
      execFileSync("docker", ["info"], { stdio: ["ignore", "ignore", "pipe"] });
      composeCommand();
      requireImage();
      return whyNot.kcat();
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      return error.message.split("\n").findLast((line) => line !== "") ?? error.message;
    }
  }

  /** Builds the image as the README says. */
  static async build(image = "ottla"): Promise<void> {
    await run("docker", ["build", "--network=host", "--tag", image, root], { timeout: buildTimeoutMs, maxBuffer: 64 << 20 });
  }

  /** An address of this machine that containers can reach. */
  static async hostAddress(): Promise<string> {
    const { stdout } = await run("docker", ["network", "inspect", "bridge", "--format", "{{json (index .IPAM.Config 0)}}"]);
    const { Gateway = "", Subnet } = JSON.parse(stdout) as { Gateway?: string; Subnet: string };
    // Not every engine names the gateway, which is the first address of the subnet.
    return Gateway || Subnet.replace(/\.0\/\d+$/, ".1");
  }

  /** Starts the three nodes of the built image on empty volumes. */
  static async up(file: ComposeFile): Promise<Compose> {
    const compose = new Compose(file);
    await compose.#compose("down", "--volumes", "--remove-orphans");
    await compose.#compose("up", "--detach", "--no-build");
    return compose;
  }

  async kill(node: number): Promise<void> {
    await run("docker", ["kill", await container(node)]);
  }

  async start(node: number): Promise<void> {
    await run("docker", ["start", await container(node)]);
  }

  /**
   * Pauses the container of a node. `docker pause` fails if a process in the container waits for the disk, or if a health check has just
   * started a process. This method then retries.
   */
  async pause(node: number): Promise<void> {
    const id = await container(node);
    for (let attempt = 1; ; attempt++) {
      try {
        await run("docker", ["pause", id]);
        return;
      } catch (error) {
        if (attempt === pauseAttempts || !String(error).includes("unable to freeze")) throw error;
      }
    }
  }

  async unpause(node: number): Promise<void> {
    await run("docker", ["unpause", await container(node)]);
  }

  async disconnect(node: number): Promise<void> {
    await run("docker", ["network", "disconnect", `${project}_default`, await container(node)]);
  }

  async connect(node: number): Promise<void> {
    await run("docker", ["network", "connect", "--alias", `ottla-${node}`, `${project}_default`, await container(node)]);
  }

  /** The container and its volume go; an empty one takes their place. */
  async emptyVolume(node: number): Promise<void> {
    await run("docker", ["rm", "--force", await container(node)]);
    await run("docker", ["volume", "rm", `${project}_ottla-${node}`]);
    await this.#compose("up", "--detach", "--no-build", `ottla-${node}`);
  }

  /** A new container on the same volume, as after a new image. */
  async recreate(node: number): Promise<void> {
    await this.#compose("up", "--detach", "--no-build", "--no-deps", "--force-recreate", `ottla-${node}`);
  }

  /** Runs the command in a container of its own on the nodes' network. */
  async inside(...args: string[]): Promise<string> {
    return (await run("docker", ["run", "--rm", "--network", `${project}_default`, "ottla", ...args])).stdout;
  }

  /** Runs a program in the container of a node. */
  async exec(node: number, ...args: string[]): Promise<string> {
    return (await run("docker", ["exec", await container(node), ...args])).stdout;
  }

  /** Runs a small client of kafkajs in a container of its own on the nodes' network. @returns what it printed */
  async kafkajs(...args: string[]): Promise<string> {
    const mounts = [
      `${root}/node_modules/kafkajs:/client/node_modules/kafkajs:ro`,
      `${root}/test/compose/kafkajs-client.cjs:/client/main.cjs:ro`,
    ];
    const volumes = mounts.flatMap((mount) => ["--volume", mount]);
    return (await run("docker", ["run", "--rm", "--network", `${project}_default`, ...volumes, base, "node", "/client/main.cjs", ...args]))
      .stdout;
  }

  /** The health that the engine reports, by the image's own check. */
  async health(node: number): Promise<string> {
    return (await run("docker", ["inspect", "--format", "{{.State.Health.Status}}", await container(node)])).stdout.trim();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#compose("down", "--volumes", "--timeout", "20");
  }

  #compose(...args: string[]): Promise<unknown> {
    const [program, ...first] = this.#command;
    return run(program, [...first, "--project-name", project, "--file", join(root, this.#file), ...args]);
  }
}

/** Its id: each version of docker-compose has names of its own. */
async function container(node: number): Promise<string> {
  const labels = [`com.docker.compose.project=${project}`, `com.docker.compose.service=ottla-${node}`];
  const found = await run("docker", ["ps", "--all", "--quiet", ...labels.flatMap((label) => ["--filter", `label=${label}`])]);
  return found.stdout.trim();
}

/** The engine's own one if it has it, else the program of that name. @throws Error when there is neither */
export function composeCommand(): [program: string, ...first: string[]] {
  try {
    execFileSync("docker", ["compose", "version"], { stdio: "ignore" });
    return ["docker", "compose"];
  } catch {
    execFileSync("docker-compose", ["version"], { stdio: ["ignore", "ignore", "pipe"] });
    return ["docker-compose"];
  }
}

/** @throws Error when the image is not here and cannot be fetched */
function requireImage(): void {
  try {
    execFileSync("docker", ["image", "inspect", base], { stdio: "ignore" });
  } catch {
    execFileSync("docker", ["pull", "--quiet", base], { stdio: ["ignore", "ignore", "pipe"], timeout: buildTimeoutMs });
  }
}
