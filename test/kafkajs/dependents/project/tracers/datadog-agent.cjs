const { once } = require("node:events");
const { createServer } = require("node:http");
const { buffer } = require("node:stream/consumers");
const { gunzipSync } = require("node:zlib");
const { decode } = require("@msgpack/msgpack");

const TURNED_OFF = [
  "INSTRUMENTATION_TELEMETRY",
  "REMOTE_CONFIGURATION",
  "CRASHTRACKING",
  "FEATURE_FLAGS",
  "AGENTLESS",
  "RUNTIME_METRICS",
  "TRACE_GIT_METADATA",
];

/** Collects on loopback what dd-trace reports. With `env` the tracer talks to nothing else. */
module.exports = async function startAgent(test) {
  const spans = [];
  const backlogs = [];
  const server = createServer(async (request, response) => {
    const body = await buffer(request);
    if (request.url === "/v0.4/traces")
      for (const { name, resource, span_id: id, parent_id: parent, meta: tags } of decode(body, { useBigInt64: true }).flat())
        if (tags.component === "kafkajs") spans.push({ name: `${name} ${resource}`, id, parent, tags });
    if (request.url === "/v0.1/pipeline_stats") backlogs.push(...decode(gunzipSync(body)).Stats.flatMap(({ Backlogs }) => Backlogs));
    response.end("{}");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  test.after(() => server.close());
  const env = {
    ...Object.fromEntries(TURNED_OFF.map((name) => [`DD_${name}_ENABLED`, "false"])),
    DD_TRACE_AGENT_URL: `http://127.0.0.1:${server.address().port}`,
    DD_TRACE_STARTUP_LOGS: "false",
    DD_DATA_STREAMS_ENABLED: "true",
  };
  return { env, spans, backlogs };
};
