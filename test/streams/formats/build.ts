import { mkdtempDisposable } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type * as Client from "@ottla/client";
import type * as Streams from "@ottla/streams";
import { NodeProcess } from "../../rigs/node-process.ts";

interface Build {
  readonly client: typeof Client;
  readonly streams: typeof Streams;
  readonly ottla: Client.Ottla;
  readonly bootstrap: NodeProcess["bootstrap"];
  /** An empty directory, which is removed afterwards. */
  readonly directory: string;
}

/** Starts a node of a built checkout, and lets `work` use it with the packages of that checkout. */
export async function withBuild(checkout: string, work: (build: Build) => Promise<void>): Promise<void> {
  const load = createRequire(`${resolve(checkout)}/`);
  const client: typeof Client = load("@ottla/client");
  await using folder = await mkdtempDisposable(join(tmpdir(), "ottla-format-"));
  await using node = await NodeProcess.start({
    launcher: resolve(checkout, "packages/cli/bin/ottla.cjs"),
    dataDir: join(folder.path, "data"),
    settings: { listeners: "127.0.0.1:0", "grpc.listeners": "127.0.0.1:0", "node.listeners": "127.0.0.1:0", "http.listeners": "" },
  });
  const { bootstrap } = node;
  await using ottla = new client.Ottla({ bootstrap });
  await work({ client, streams: load("@ottla/streams"), ottla, bootstrap, directory: join(folder.path, "state") });
}
