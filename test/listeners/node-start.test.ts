import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Controller } from "@ottla/controller";
import { type Disk, nodeHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { afterEach, beforeEach, expect, test } from "vitest";
import { freePort } from "../rigs/ports.ts";

let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-node-"));
});

afterEach(() => rm(directory, { recursive: true, force: true }));

function settings(port: number): { [name: string]: string } {
  return { "data.dir": join(directory, "data"), "grpc.listeners": `127.0.0.1:${port}`, "http.listeners": "127.0.0.1:0" };
}

function listen(port: number): Promise<void> {
  const server = createServer();
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(port, "127.0.0.1", () => server.close(() => resolve()));
  });
}

test("a start that fails leaves no listener open", async () => {
  const host = nodeHost();
  const port = await freePort();
  await mkdir(join(directory, "data/controller"), { recursive: true });
  await writeFile(join(directory, "data/controller/directory-id"), "?");
  await expect(Node.start({ config: settings(port), host, logger: silentLogger })).rejects.toThrow("directory-id");
  await listen(port);
  await host.network.close();
});

/** A disk on which the logs of partitions are not read before `until`. */
function withSlowLogs(disk: Disk, until: Promise<unknown>): Disk {
  return new Proxy(disk, {
    get(target, name) {
      const method: unknown = Reflect.get(target, name, target);
      if (typeof method !== "function") return method;
      if (name !== "exists") return method.bind(target);
      return async (path: string) => {
        if (path.includes("/data/log/")) await until;
        return target.exists(path);
      };
    },
  });
}

test("a node is not ready while its logs are being opened, whatever its controller says", async () => {
  const port = await freePort();
  const readyz = async (): Promise<number> => (await fetch(`http://127.0.0.1:${port}/readyz`)).status;
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => (open = resolve));
  const host = nodeHost();
  const config = { ...settings(0), "http.listeners": `127.0.0.1:${port}` };
  let starting: Promise<Node> | undefined;
  const controller = await new Promise<Controller>((seen) => {
    starting = Node.start({
      config,
      host: { ...host, disk: withSlowLogs(host.disk, opened) },
      logger: silentLogger,
      inspector: { controller: seen },
    });
  });
  await controller.founded;
  await expect.poll(() => controller.status.leader).toBe(1);
  expect(await readyz()).toBe(503);
  open();
  const node = await starting;
  expect(await readyz()).toBe(200);
  await node?.close();
  await host.network.close();
});

test("a start can be aborted, and the next one finds directory and port free", async () => {
  const port = await freePort();
  const aborter = new AbortController();
  const starting = Node.start({ config: settings(port), logger: silentLogger, signal: aborter.signal });
  aborter.abort(new Error("no longer wanted"));
  await expect(starting).rejects.toThrow("no longer wanted");
  await using node = await Node.start({ config: settings(port), logger: silentLogger, signal: new AbortController().signal });
  expect(node.health.ready).toBe(true);
});

test("two concurrent calls of close() both succeed, and `closed` reports no error", async () => {
  const node = await Node.start({ config: settings(0), logger: silentLogger });
  await Promise.all([node.close(), node.close()]);
  expect(await node.closed).toBeNull();
});
