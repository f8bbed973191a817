// Only the integration for Kafka runs, and the transport sends nothing.
import * as Sentry from "@sentry/node";

const client = Sentry.init({
  dsn: "http://key@127.0.0.1/1",
  transport: () => ({ send: async () => ({}), flush: async () => true }),
  defaultIntegrations: false,
  integrations: [Sentry.kafkaIntegration()],
  sendClientReports: false,
  tracesSampleRate: 1,
});

const spans = [];
client.on("spanEnd", (span) => {
  const { name, span_id: id, parent_span_id: parent } = Sentry.spanToJSON(span);
  spans.push({ name, id, parent });
});
process.on("exit", () => console.log(JSON.stringify(spans)));
