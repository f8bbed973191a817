import { json } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { run, stream, tumbling } from "@ottla/streams";
import { expect, test } from "vitest";
import { BOOTSTRAP, cluster } from "../cluster/three-nodes.test.kit.ts";

test("with idleAfter, windows close without further records", async () => {
  const { clock, ottla, program: host } = await cluster();
  await clock.run(ottla.admin().createTopics(["clicks", "counts"].map((name) => ({ name, partitions: 2 }))));
  const counts = stream("clicks", json<number>())
    .group()
    .window(tumbling("10s", { grace: 0, emit: "on-close" }))
    .count()
    .to("counts");
  const options = { bootstrap: BOOTSTRAP, host, logger: silentLogger, stateDirectory: "/state" };
  const app = await clock.run(run(counts, { ...options, id: "idle", idleAfter: "2s" }));
  const timestamp = clock.wallMs();
  const pages = ["a", "b", "c", "d"];
  await clock.run(Promise.all(pages.map((key) => ottla.producer().send("clicks", { key, value: "1", timestamp }))));

  const told = new Set<string>();
  const consumer = ottla.consumer({ assign: ["counts"], offsetReset: "earliest", count: pages.length });
  await clock.run(
    (async () => {
      for await (const { key, value } of consumer) told.add(`${String(key)} ${String(value)}`);
    })(),
  );
  expect(told.size).toBe(pages.length);
  const end = timestamp - (timestamp % 10_000) + 10_000;
  expect(clock.wallMs() - end).toBeGreaterThanOrEqual(2_000);
  expect(clock.wallMs() - end).toBeLessThan(4_000);
  await clock.run(Promise.all([app.close(), ottla.close()]));
});
