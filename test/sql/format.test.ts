import { readFileSync } from "node:fs";
import { createOutbox } from "@ottla/sql";
import { expect, test } from "vitest";
import { insert, usePGlite, world } from "./sql.test.kit.ts";

usePGlite();
const read = (name: string) => readFileSync(new URL(`formats/1/${name}`, import.meta.url), "utf8");

test("a relay and a consumer continue from format 1, with a row that was sent and not deleted", async () => {
  await using w = await world();
  const [orders] = await w.run(w.ottla.admin().describeTopics(["orders"]));
  await w.pglite.exec(`drop table ottla_offsets, ottla_outbox, ottla_relay; ${read("tables.sql").replace("TOPIC_ID", orders!.id)}`);
  await w.create("ottla-outbox-shop");
  await w.send("ottla-outbox-shop", [{ key: "sent", value: read("receipt.txt") }]);
  await w.send("orders", [{ key: "k", value: "a", timestamp: 7 }]);
  void createOutbox(w.ottla, w.database).run();
  await w.run(
    w.ottla.consumer({ group: "g", topics: ["orders"], count: 1 }).runExactlyOnce({
      database: w.database,
      eachRecord: (record, tx) => insert({ value: [record.value, record.header("h")] }, tx),
    }),
  );
  expect([await w.values(), await w.seen()]).toEqual([["a", "b"], ["b,x"]]);
  expect(w.logged).toContainEqual(expect.stringContaining("set cleanup.policy=compact"));
});
