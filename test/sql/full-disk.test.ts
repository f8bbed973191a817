import { PGlite } from "@electric-sql/pglite";
import { silentLogger } from "@ottla/host";
import { createOutbox, fromPGlite } from "@ottla/sql";
import { expect, test } from "vitest";
import { clientAddress } from "../cluster/protocol.test.kit.ts";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

test("a relay whose transaction times out on a broker with a full disk names the disk in its log", { tags: "slow" }, async () => {
  await using pglite = await PGlite.create();
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1]);
  const logged: string[] = [];
  const log = (_: object, text: string): void => void logged.push(text);
  const ottla = nodes.client(clientAddress(1), { logger: { ...silentLogger, warn: log, error: log } });
  await clock.run(ottla.admin().createTopic({ name: "orders", partitions: 1 }));
  const database = fromPGlite(pglite);
  await database.createTables();
  const outbox = createOutbox(ottla, database);
  const sendAndRelay = async (forMs: number): Promise<void> => {
    await database.transaction((tx) => outbox.send(tx, "orders", { value: "tea" }));
    const stop = new AbortController();
    clock.after(forMs, () => stop.abort());
    await clock.run(outbox.run({ signal: stop.signal }));
  };
  await sendAndRelay(6_000);
  await nodes.stop(1);
  await nodes.start([1], [1], { "log.min.free.bytes": 2 ** 52 });
  await sendAndRelay(25_000);
  expect(logged.join("\n")).toMatch(/open for longer than 10000 ms.*bytes are free/);
});
