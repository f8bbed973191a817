import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { chmod, copyFile, mkdtemp, rm } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LocalProxies, nodeHost } from "@ottla/host";
import { describe, expect, onTestFinished, test, vi } from "vitest";

function isOwnProcess(pid: string): boolean {
  try {
    return fs.readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("ottla-proxy-");
  } catch {
    return false;
  }
}

/** Test files share their modules, which `vi.mock` would not reach, so this replaces Node's own functions until the result is disposed. */
function limitViewOfProcesses(): Disposable {
  const pids = fs.readdirSync("/proc").filter(isOwnProcess);
  const spies = [
    // Other proxies may run on the machine.
    vi.spyOn(fs, "readdirSync").mockReturnValue(pids as never),
    // A node that has a user of its own cannot list the sockets of other users' processes.
    vi.spyOn(fs.promises, "readdir").mockRejectedValue(new Error("EACCES")),
  ];
  syncBuiltinESMExports();
  return {
    [Symbol.dispose]() {
      for (const spy of spies) spy.mockRestore();
      syncBuiltinESMExports();
    },
  };
}

const OTHER_USER = "setpriv --reuid 54322";

/** Runs a shell under the name of a program, which its script can start again as `$0`. Resolves when the script has printed a line. */
async function runAs(name: string, script: string): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "ottla-proxy-"));
  await chmod(directory, 0o755);
  await copyFile("/bin/sh", join(directory, name));
  const child = spawn(join(directory, name), ["-c", script], { stdio: ["pipe", "pipe", "inherit"] });
  onTestFinished(async () => {
    child.stdin.end();
    await once(child, "exit");
    await rm(directory, { recursive: true });
  });
  await once(child.stdout, "data");
}

/** Opens a loopback connection, and returns the name of the proxy that the node believes to have opened it, or null. */
async function proxyOfOwnConnection({ halfCloses = false } = {}): Promise<string | null> {
  await using server = createServer({ allowHalfOpen: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [socket] = (await once(server, "connection")) as [Socket];
  if (halfCloses) {
    client.end();
    await once(socket.resume(), "end");
  }
  using _view = limitViewOfProcesses();
  const name = await new LocalProxies(nodeHost().clock).nameAt(socket);
  socket.destroy();
  client.destroy();
  return name;
}

describe.skipIf(process.platform !== "linux" || process.getuid?.() !== 0)("a connection of root", () => {
  const WITH_WORKER = `${OTHER_USER} "$0" -c 'echo; read line'; true`;

  test("counts as that of a proxy that forwards as root", async () => {
    await runAs("haproxy", "echo; read line");
    expect(await proxyOfOwnConnection()).toBe("haproxy");
  });

  test.each([false, true])("is not taken for that of a master whose worker has another user (half-closed: %s)", async (halfCloses) => {
    await runAs("haproxy", WITH_WORKER);
    expect(await proxyOfOwnConnection({ halfCloses })).toBe(null);
  });

  test.skipIf(spawnSync("unshare", ["--net", "true"]).status !== 0)("is not taken for that of a proxy in a container", async () => {
    await runAs("haproxy", `exec unshare --net "$0" -c 'echo; read line'`);
    expect(await proxyOfOwnConnection()).toBe(null);
  });

  test("is not taken for that of an exporter of a proxy's metrics", async () => {
    await runAs("haproxy_exporter", "echo; read line");
    expect(await proxyOfOwnConnection()).toBe(null);
  });
});
