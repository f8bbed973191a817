const assert = require("node:assert/strict");
const { execFile } = require("node:child_process");
const { test } = require("node:test");
const { promisify } = require("node:util");
const { createTopics, withAdmin } = require("../cluster.cjs");
const startAgent = require("./datadog-agent.cjs");

let runs = 0;

async function runTraffic({ signal }, tracer, loader, env = {}) {
  const run = runs++;
  const topics = await createTopics(["single", "batch", "transactional"].map((name) => `${run}.${name}`));
  const options = { cwd: __dirname, env: { ...process.env, ...env }, signal };
  return (await promisify(execFile)(process.execPath, ["--import", tracer, "traffic.cjs", loader, ...topics], options)).stdout;
}

/** The sorted names of the spans, each with that of its parent. */
function outline(spans) {
  const names = new Map(spans.map(({ id, name }) => [id, name.replace(/ \w+\.\d+\./, " ")]));
  return spans.map(({ id, parent }) => (names.has(parent) ? `${names.get(id)} < ${names.get(parent)}` : names.get(id))).sort();
}

async function assertClusterId(spans) {
  const { clusterId } = await withAdmin((admin) => admin.describeCluster());
  // kafkajs does not know it yet at a producer's first send.
  for (const { name, tags } of spans) if (name.endsWith("batch")) assert.ok(Object.values(tags).includes(clusterId), name);
}

for (const loader of ["require", "import"]) {
  test(`OpenTelemetry records each span once, with ${loader}`, async (t) => {
    const spans = JSON.parse(await runTraffic(t, "./opentelemetry.mjs", loader));
    await assertClusterId(spans);
    assert.deepEqual(outline(spans), [
      "poll batch",
      "process batch < poll batch",
      "process single < send single",
      "send batch",
      "send single",
      "send transactional < transaction",
      "transaction",
    ]);
  });

  test(`Sentry records each span once, with ${loader}`, async (t) => {
    const spans = JSON.parse(await runTraffic(t, "./sentry.mjs", loader));
    assert.deepEqual(outline(spans), [
      "process batch < receive batch",
      "process single < send single",
      "receive batch",
      "send batch",
      "send single",
      "send transactional",
    ]);
  });

  test(`dd-trace records each span once, and the committed offsets, with ${loader}`, async (t) => {
    const { env, spans, backlogs } = await startAgent(t);
    await runTraffic(t, loader === "import" ? "dd-trace/initialize.mjs" : "dd-trace/init.js", loader, env);
    await assertClusterId(spans);
    // It does not trace transactions.
    assert.deepEqual(outline(spans), [
      "kafka.consume batch",
      "kafka.consume single < kafka.produce single",
      "kafka.produce batch",
      "kafka.produce single",
    ]);
    const commits = backlogs.filter(({ Tags }) => Tags.includes("type:kafka_commit"));
    assert.deepEqual(
      commits.map(({ Value }) => Value),
      [1, 1],
    );
  });
}

test("New Relic records each send and message once", async (t) => {
  const metrics = JSON.parse((await runTraffic(t, "./newrelic.mjs", "require")).trim().split("\n").at(-1));
  const calls = metrics.flatMap(
    (line) =>
      /^(?:MessageBroker|OtherTransaction\/Message)\/Kafka\/Topic\/(\w+)\/Named\/.*\.(\w+: \d+)$/.exec(line)?.slice(1).join(" ") ?? [],
  );
  assert.deepEqual(calls.sort(), ["Consume single: 1", "Produce batch: 1", "Produce single: 1"], metrics.join("\n"));
});
