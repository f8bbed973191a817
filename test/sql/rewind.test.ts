import { sendBack } from "@ottla/records";
import { afterEach, beforeEach, expect, test } from "vitest";
import { insert, usePGlite, world } from "./sql.test.kit.ts";

usePGlite();
let w: Awaited<ReturnType<typeof world>>;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w[Symbol.asyncDispose]());

const GROUP = { group: "g", topics: ["orders"] };
const ORDERS = { topic: "orders", partition: 0 };
const consume = () =>
  w.fresh((ottla) => ottla.consumer({ ...GROUP, until: "end" }).runExactlyOnce({ database: w.database, eachRecord: insert }));

test("a reset of a group whose offsets are in a database is refused, and the error names rewind", async () => {
  await w.produce("a");
  await consume();
  const admin = w.ottla.admin();
  await expect(w.run(admin.planGroupReset("g", ["orders"], "beginning"))).rejects.toThrow("database.rewind(");
  await expect(w.run(admin.resetGroupOffsets("g", ["orders"], "beginning"))).rejects.toThrow("database.rewind(");
  const fetched = await w.run(admin.fetchGroupOffsets("g"));
  const changed = fetched.map((each) => ({ ...each, offset: 0 }));
  await expect(w.run(admin.commitGroupOffsets("g", changed))).rejects.toThrow("database.rewind(");
  // As Kafka's tools commit. Here it is the cluster that refuses, over Kafka's protocol with another error code.
  const asOtherTool = admin.commitGroupOffsets("g", [{ ...ORDERS, offset: 0, metadata: "" }], { force: true });
  await expect(w.run(asOtherTool)).rejects.toMatchObject({
    error: expect.stringMatching(/^(POLICY_VIOLATION|INVALID_COMMIT_OFFSET_SIZE)$/),
  });
  expect(await w.run(admin.fetchGroupOffsets("g"))).toMatchObject([{ offset: 1 }]);
});

test("rewind replays from the beginning, an offset or a time", async () => {
  const timestamp = w.clock.wallMs() - 2;
  await w.send(
    "orders",
    ["a", "b", "c"].map((value, at) => ({ value, timestamp: timestamp + at })),
  );
  await consume();
  for (const to of ["beginning", { offset: 2 }, { timestamp: timestamp + 1 }] as const) {
    await w.run(w.database.rewind(w.ottla, "g", ["orders"], to));
    await consume();
  }
  expect(await w.seen()).toEqual(["a", "b", "c", "a", "b", "c", "c", "b", "c"]);
});

test("a running consumer follows a rewind, and applies each record once more", async () => {
  await w.produce("a", "b");
  void w.client().consumer(GROUP).runExactlyOnce({ database: w.database, eachRecord: insert });
  await w.clock.advance(10_000);
  expect(await w.run(w.database.rewind(w.ottla, "g", ["orders"], "beginning"))).toEqual([{ ...ORDERS, offset: 0 }]);
  await w.produce("c");
  await w.clock.advance(10_000);
  expect(await w.seen()).toEqual(["a", "b", "a", "b", "c"]);
});

test("a rewind holds although a consumer without the database has committed a later offset", async () => {
  await w.produce("a");
  await consume();
  await w.produce("b");
  await w.fresh((ottla) => ottla.consumer({ ...GROUP, until: "end" }).run({ eachRecord() {} }));
  await w.run(w.database.rewind(w.ottla, "g", ["orders"], "beginning"));
  await consume();
  expect(await w.seen()).toEqual(["a", "a", "b"]);
});

test("rewind refuses a group that has no offsets in this database", async () => {
  await w.produce("a");
  await consume();
  await expect(w.run(w.database.rewind(w.ottla, "misspelt", ["orders"], "beginning"))).rejects.toThrow('no offsets of group "misspelt"');
  expect(await w.column("select group_id from ottla_offsets")).toEqual(["g"]);
});

test("rewind refuses another database than that of the group's consumers", async () => {
  await w.produce("a");
  await consume();
  await w.pglite.exec("delete from ottla_offsets");
  await expect(w.run(w.database.rewind(w.ottla, "g", ["orders"], "beginning"))).rejects.toThrow('no offsets of group "g"');
});

test("a consumer reports a reset that nothing could refuse, because the group had been deleted", async () => {
  await w.produce("a");
  await consume();
  await w.run(w.ottla.admin().deleteGroups(["g"]));
  await w.run(w.ottla.admin().resetGroupOffsets("g", ["orders"], "beginning"));
  await w.run(w.ottla.consumer({ ...GROUP, until: "end" }).runExactlyOnce({ database: w.database, eachRecord: insert }));
  expect(w.logged).toEqual([expect.stringMatching(/reset to offset 0.*replays nothing.*database\.rewind\(/)]);
});

test("another group's dead letter is not applied to the database", async () => {
  await w.send("orders", [{ value: "a" }, { value: "for mail", headers: { "ottla-only-for": "orders mail" } }]);
  await consume();
  await w.produce("b");
  await consume();
  expect(await w.seen()).toEqual(["a", "b"]);
});

test("a dead letter that was sent back is applied once, and a rewind of its topic repeats only the original", async () => {
  await w.produce("a");
  await consume();
  const origin = { "dead-letter.topic": "orders", "dead-letter.partition": "0", "dead-letter.offset": "0", "dead-letter.group": "g" };
  await w.send("failed", [{ value: "a, repaired", headers: origin }]);
  await w.run(sendBack(w.ottla, "failed", { again: false, signal: new AbortController().signal }));
  const consumeWithDeadLetters = () =>
    w.run(
      w.ottla.consumer({ ...GROUP, until: "end" }).runExactlyOnce({ database: w.database, deadLetterTopic: "failed", eachRecord: insert }),
    );
  await consumeWithDeadLetters();
  await consumeWithDeadLetters();
  expect(await w.seen()).toEqual(["a", "a, repaired"]);
  await w.run(w.database.rewind(w.ottla, "g", ["orders"], "beginning"));
  await consumeWithDeadLetters();
  expect(await w.seen()).toEqual(["a", "a, repaired", "a"]);
});
