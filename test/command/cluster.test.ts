import { existsSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { execFile, spawn } from "node:child_process";
import { promisify } from "node:util";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { command, NodeProcess } from "../rigs/node-process.ts";
import { freeBasePort } from "../rigs/ports.ts";
import { ottla, temporaryDirectory } from "./ottla.ts";

interface ClusterEvent {
  readonly event: string;
  readonly nodeId?: number;
  readonly bootstrap?: string[];
  readonly state?: { readonly kind: string; readonly pid: number; readonly how: string; readonly unasked: boolean };
}

const rollingRestart = fileURLToPath(new URL("../../scripts/rolling-restart.sh", import.meta.url));

/** `ottla cluster start --json` in a process of its own. */
class RunningCluster {
  readonly events: ClusterEvent[] = [];
  readonly #child;
  readonly ended: Promise<number | null>;
  #wake = (): void => {};

  constructor(dataDir: string, basePort: number) {
    this.#child = spawn(process.execPath, [command, "cluster", "start", "--data-dir", dataDir, "--base-port", String(basePort), "--json"], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    this.ended = new Promise((resolve) => this.#child.once("close", resolve));
    createInterface({ input: this.#child.stdout }).on("line", (line) => {
      this.events.push(JSON.parse(line));
      this.#wake();
    });
  }

  async event(which: (event: ClusterEvent) => boolean): Promise<ClusterEvent> {
    for (;;) {
      const found = this.events.find(which);
      if (found) return found;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }
}

test("cluster start runs three nodes, other commands kill, stop and restart one of them, and SIGTERM shuts the cluster down cleanly", async () => {
  await using directory = await temporaryDirectory();
  const dataDir = join(directory.path, "cluster");
  const cluster = new RunningCluster(dataDir, await freeBasePort());
  try {
    const { bootstrap = [] } = await cluster.event(({ event }) => event === "ready");
    expect(bootstrap.length).toBe(3);
    const own = (action: string, id: string): ReturnType<typeof ottla> => ottla(["cluster", action, id, "--data-dir", dataDir]);
    const env = { OTTLA_BOOTSTRAP: bootstrap.join(",") };
    expect(await ottla(["topic", "create", "orders", "-p", "3"], { env })).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/orders +3 +3/),
    });

    const started = await cluster.event(({ nodeId, state }) => nodeId === 2 && state?.kind === "ready");
    if (process.platform === "linux")
      expect(await readFile(`/proc/${started.state?.pid}/cmdline`, "utf8")).toContain("--node-id\u00002\u0000");

    expect(await own("kill", "2")).toMatchObject({ code: 0, stdout: "Node 2 was killed with SIGKILL\n" });
    expect(await ottla(["produce", "orders"], { env, input: "a\nb\n" })).toMatchObject({ code: 0 });
    expect(await own("kill", "2")).toMatchObject({ code: 1, stderr: expect.stringContaining("it is not running (it ended by SIGKILL)") });
    expect(await own("restart", "2")).toMatchObject({ code: 0, stdout: "Node 2 is ready again\n" });
    expect(await own("stop", "3")).toMatchObject({ code: 0, stdout: "Node 3 was shut down cleanly\n" });
    expect(await readFile(join(dataDir, "node-3.log"), "utf8")).toMatch(
      /Sending SIGTERM to node 3: ottla cluster stop 3(.|\n)*Node 3 stops: it received SIGTERM(.|\n)*Node 3 has shut down cleanly/,
    );
    expect(await own("restart", "3")).toMatchObject({ code: 0 });
    expect(await own("stop", "7")).toMatchObject({ code: 1, stderr: expect.stringContaining("this cluster has nodes 1, 2, 3") });

    const rolled = await promisify(execFile)(rollingRestart, [`${command} cluster restart {} --data-dir ${dataDir}`, "1", "2", "3"], {
      env: { ...process.env, ...env, OTTLA: command },
    });
    expect(rolled.stdout).toMatch(/Node 3 is back, the cluster is healthy\n$/);

    const second = await ottla(["cluster", "start", "--data-dir", dataDir]);
    expect(second).toMatchObject({ code: 1, stderr: expect.stringMatching(/is already running, in process \d+/) });

    process.kill(await pidOf(cluster, 1), "SIGKILL");
    const died = await cluster.event(({ nodeId, state }) => nodeId === 1 && state?.unasked === true);
    expect(died.state).toMatchObject({ kind: "ended", how: "by SIGKILL" });
    expect((await ottla(["consume", "orders"], { env })).stdout.split("\n").toSorted()).toEqual(["", "a", "b"]);
  } finally {
    cluster.signal("SIGTERM");
  }
  expect(await cluster.ended).toBe(0);
  expect(await ottla(["cluster", "stop", "1", "--data-dir", dataDir])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("No cluster runs in"),
  });
});

test("nodes do not outlive a cluster that is killed", async () => {
  await using directory = await temporaryDirectory();
  const cluster = new RunningCluster(join(directory.path, "cluster"), await freeBasePort());
  await cluster.event(({ event }) => event === "ready");
  const pids = await Promise.all([1, 2, 3].map((nodeId) => pidOf(cluster, nodeId)));
  cluster.signal("SIGKILL");
  await cluster.ended;
  await expect.poll(() => pids.filter(isRunning)).toEqual([]);
});

test("a suspended node that is killed is reported as not stopped in order; waiting for one times out; a second Ctrl-C kills it", async () => {
  await using directory = await temporaryDirectory();
  const dataDir = join(directory.path, "cluster");
  const cluster = new RunningCluster(dataDir, await freeBasePort());
  await cluster.event(({ event }) => event === "ready");
  const [second, third] = [await pidOf(cluster, 2), await pidOf(cluster, 3)];
  const isStopping = (id: number): Promise<ClusterEvent> =>
    cluster.event(({ nodeId, state }) => nodeId === id && state?.kind === "stopping");
  for (const pid of [second, third]) process.kill(pid, "SIGSTOP");
  try {
    const stop = (id: string, ...options: string[]): string[] => ["cluster", "stop", id, "--data-dir", dataDir, ...options];
    const stopped = ottla(stop("3"));
    await isStopping(3);
    process.kill(third, "SIGKILL");
    expect(await stopped).toMatchObject({ code: 1, stderr: "ottla: Node 3 did not shut down cleanly: it ended by SIGKILL\n" });

    expect(await ottla(stop("2"), { interruptOn: "Waiting for node 2 to exit" })).toMatchObject({ code: 130 });
    expect(await ottla(stop("2", "--timeout", "1"))).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/^ottla: Node 2 did not exit within 1 ms, but the action continues; .*node-2\.log says more\n$/),
    });

    cluster.signal("SIGINT");
    await isStopping(1);
    cluster.signal("SIGINT");
    expect(await cluster.ended).toBe(130);
    await expect.poll(() => isRunning(second)).toBe(false);
  } finally {
    cluster.signal("SIGKILL");
    for (const pid of [second, third].filter(isRunning)) process.kill(pid, "SIGKILL");
  }
});

test("settings that cannot be the same for every node are refused, with what to do instead", async () => {
  expect(await ottla(["cluster", "start", "--node-id", "3"])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("the cluster numbers its nodes"),
  });
  expect(await ottla(["cluster", "start", "--base-port", "65500"])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("above 65535"),
  });
});

test("a wrong value of a setting is reported once, before any node is started", async () => {
  await using directory = await temporaryDirectory();
  const dataDir = join(directory.path, "cluster");
  const { code, stderr } = await ottla(["cluster", "start", "--data-dir", dataDir, "--log-segment-bytes", "x"]);
  expect(code).toBe(2);
  expect(stderr).toMatch(/^ottla: .*log\.segment\.bytes=x .* must be a whole number of bytes, or a size .*\n$/);
  expect(existsSync(dataDir)).toBe(false);
});

test("ports that a single node holds are reported once, with what to do, before any node is started", async () => {
  await using directory = await temporaryDirectory();
  const port = await freeBasePort();
  await using _single = await NodeProcess.start({
    dataDir: join(directory.path, "single"),
    settings: { listeners: `127.0.0.1:${port}`, "grpc.listeners": `127.0.0.1:${port + 1}` },
  });
  const { code, stderr } = await ottla(["cluster", "start", "--data-dir", join(directory.path, "cluster"), "--base-port", String(port)]);
  expect(code).toBe(1);
  expect(stderr).toMatch(new RegExp(`^ottla: Cannot listen on 127.0.0.1:${port}, 127.0.0.1:${port + 1}: in use; .* --base-port\\n$`));
});

async function pidOf(cluster: RunningCluster, nodeId: number): Promise<number> {
  const isReady = (event: ClusterEvent): boolean => event.nodeId === nodeId && event.state?.kind === "ready";
  await cluster.event(isReady);
  const pid = cluster.events.findLast(isReady)?.state?.pid;
  if (pid === undefined) throw new Error(`The event of node ${nodeId} has no pid`);
  return pid;
}

/**
 * A zombie remains until its parent reaps it, and answers signal 0 until then. Only /proc, where it exists, tells it from a running
 * process.
 */
function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
  } catch {
    return false;
  }
  try {
    return !/\) [ZX] /.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return !existsSync("/proc/self/stat");
  }
}

test("a cluster that has started prints the address of its console", async () => {
  await using directory = await temporaryDirectory();
  let page = "";
  await ottla(["cluster", "start", "--nodes", "1", "--data-dir", directory.path, "--base-port", String(await freeBasePort())], {
    interruptOn: "Ctrl-C stops",
    beforeInterrupt: async (stdout) => {
      const url = /console +(\S+)/.exec(stdout)?.[1];
      if (url !== undefined) page = await (await fetch(url)).text();
    },
  });
  expect(page).toContain("console.js");
});
