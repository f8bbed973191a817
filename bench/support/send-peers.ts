import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { downloads } from "../../test/rigs/kafka/jars.ts";
import { freePort } from "../../test/rigs/ports.ts";
import { npm } from "../../scripts/support/npm.ts";
import { canConnect, untilTrue } from "../../test/support/wait.ts";

const versions = { platformatic: "2.20.0", natsClient: "3.5.0", natsServer: "2.15.4" };
const GO_TIMEOUT_MS = 600_000;

/** Where the peers are installed. A change of version gets another directory. */
export const peersDirectory = join(downloads, `sends-${Object.values(versions).join("-")}`);

/** Installs the peers' clients, unless they are there. */
export function fetchClients(): void {
  const mark = join(peersDirectory, "complete");
  if (!existsSync(mark)) {
    mkdirSync(peersDirectory, { recursive: true });
    writeFileSync(join(peersDirectory, "package.json"), JSON.stringify({ private: true }));
    const packages = [
      `@platformatic/kafka@${versions.platformatic}`,
      `@nats-io/transport-node@${versions.natsClient}`,
      `@nats-io/jetstream@${versions.natsClient}`,
    ];
    const args = ["install", "--loglevel=error", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", peersDirectory, ...packages];
    if (!npm(args, { stdio: ["ignore", "pipe", "inherit"] }).succeeded) throw new Error(`Cannot install ${packages.join(", ")}`);
    writeFileSync(mark, "");
  }
}

/** Builds the NATS server with Go, unless it is there.
 * @returns its path */
export function fetchNats(): string {
  const program = join(peersDirectory, "nats-server");
  if (existsSync(program)) return program;
  const { status, stderr, error } = spawnSync("go", ["install", `github.com/nats-io/nats-server/v2@v${versions.natsServer}`], {
    encoding: "utf8",
    timeout: GO_TIMEOUT_MS,
    env: { ...process.env, GOBIN: peersDirectory },
  });
  if (status !== 0) throw new Error(`Cannot build NATS, which needs Go; --clients leaves it out: ${error?.message ?? stderr.trim()}`);
  return program;
}

/** Starts one JetStream server.
 * @param syncInterval null for its default, which syncs every two minutes */
export async function startNats(directory: string, syncInterval: "always" | null): Promise<AsyncDisposable & { address: string }> {
  const port = await freePort();
  const address = `127.0.0.1:${port}`;
  const config = join(directory, "nats.conf");
  const sync = syncInterval === null ? "" : `, sync_interval: ${syncInterval}`;
  mkdirSync(directory, { recursive: true });
  writeFileSync(config, `listen: "${address}"\njetstream { store_dir: "${directory}"${sync} }\n`);
  const server = spawn(fetchNats(), ["-c", config], { stdio: "ignore" });
  const exited = once(server, "exit");
  const stop = async (): Promise<void> => {
    server.kill("SIGKILL");
    await exited;
  };
  try {
    await untilTrue(() => canConnect(port), 30_000, "NATS to start");
  } catch (error) {
    await stop();
    throw error;
  }
  return { address, [Symbol.asyncDispose]: stop };
}
