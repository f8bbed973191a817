const assert = require("node:assert/strict");
const { test } = require("node:test");
const { connected, createTopics, kafka, prefix, read, shortWaits, until, withAdmin } = require("../cluster.cjs");
const startBilling = require("./billing.cjs");

test("an eachBatch service bills each order once, through a failure and a restart in the middle of a batch", async (t) => {
  const [orders, invoices] = await createTopics(["orders", "invoices"], 2);
  const groupId = `${prefix}billing`;
  const ids = Array.from({ length: 40 }, (_, id) => id);
  const producer = await connected(t, kafka.producer());
  await producer.send({ topic: orders, messages: ids.map((id) => ({ partition: id % 2, key: `${id}`, value: JSON.stringify({ id }) })) });

  let calls = 0;
  const stopping = Promise.withResolvers();
  async function charge({ id }) {
    const call = ++calls;
    if (call === 7) throw new Error("The bank does not respond");
    if (call >= 15) await stopping.promise;
    return { id };
  }
  const start = () => startBilling(kafka, { orders, invoices, charge, groupId, ...shortWaits });
  const stopFirst = await start();
  await until(() => calls >= 15);
  await Promise.all([stopFirst(), stopping.resolve()]);
  assert.ok(calls <= 16, `${calls} calls before the restart`);
  const stopSecond = await start();
  const billed = await read(t, invoices, ids.length);
  await stopSecond();

  assert.deepEqual(
    billed.map(({ value }) => JSON.parse(value).id).sort((one, other) => one - other),
    ids,
  );
  assert.equal(calls, 41);
  const [{ partitions }] = await withAdmin((admin) => admin.fetchOffsets({ groupId, topics: [orders] }));
  assert.deepEqual(
    partitions.map(({ offset }) => offset),
    ["20", "20"],
  );
});
