import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type * as Client from "@ottla/client";
import type * as Streams from "@ottla/streams";
import { NodeProcess } from "../../rigs/node-process.ts";
import { visitsProgram } from "./visits-program.ts";

// Lets a built checkout write the state directory of a small stream program: write.ts CHECKOUT FOLDER
const [checkout, folder] = process.argv.slice(2);
if (checkout === undefined || folder === undefined) throw new Error("Usage: write.ts CHECKOUT FOLDER");
const load = createRequire(`${resolve(checkout)}/`);
const client: typeof Client = load("@ottla/client");
const streams: typeof Streams = load("@ottla/streams");

// Fails if there is one: a directory that several builds wrote would show the format of none.
await mkdir(folder);
const dataDir = await mkdtemp(join(tmpdir(), "ottla-format-"));
try {
  await using node = await NodeProcess.start({
    launcher: resolve(checkout, "packages/cli/bin/ottla.cjs"),
    dataDir,
    settings: { listeners: "127.0.0.1:0", "grpc.listeners": "127.0.0.1:0", "node.listeners": "127.0.0.1:0", "http.listeners": "" },
  });
  const { bootstrap } = node;
  await using ottla = new client.Ottla({ bootstrap });
  await ottla.admin().createTopic({ name: "visits", partitions: 1 });
  await ottla.producer().sendAll(
    "visits",
    ["1000", "2000"].map((value) => ({ key: "ann", value })),
  );
  const seen = visitsProgram(client, streams);
  await using app = await streams.run(seen, { bootstrap, id: "visits", stateDirectory: folder });
  while ((await app.store(seen).get("ann"))?.count !== 2) await sleep(50);
} finally {
  await rm(dataDir, { recursive: true, force: true });
}
