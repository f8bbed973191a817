import { mkdir } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { withBuild } from "./build.ts";
import { visitsProgram } from "./visits-program.ts";

// Lets a built checkout write the state directory of a small stream program: write.ts CHECKOUT FOLDER
const [checkout, folder] = process.argv.slice(2);
if (checkout === undefined || folder === undefined) throw new Error("Usage: write.ts CHECKOUT FOLDER");

// Fails if there is one: a directory that several builds wrote would show the format of none.
await mkdir(folder);
await withBuild(checkout, async ({ client, streams, ottla, bootstrap }) => {
  await ottla.admin().createTopic({ name: "visits", partitions: 1 });
  await ottla.producer().sendAll(
    "visits",
    ["1000", "2000"].map((value) => ({ key: "ann", value })),
  );
  const seen = visitsProgram(client, streams);
  await using app = await streams.run(seen, { bootstrap, id: "visits", stateDirectory: folder });
  while ((await app.store(seen).get("ann"))?.count !== 2) await sleep(50);
});
