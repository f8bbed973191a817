// The provider alone detects no resources, and the spans stay in memory.
import { createRequire, register } from "node:module";
import { KafkaJsInstrumentation } from "@opentelemetry/instrumentation-kafkajs";
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";

if (process.argv.includes("import")) register("@opentelemetry/instrumentation/hook.mjs", import.meta.url);
const exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
const instrumentation = new KafkaJsInstrumentation();
// With Yarn's Plug'n'Play the hook for `require` does not recognize a package under an alias, so users need this line.
if (process.versions.pnp && process.argv.includes("require"))
  instrumentation.getModuleDefinitions()[0].patch(createRequire(import.meta.url)("kafkajs"));

const describe = (span) => ({
  name: span.name,
  id: span.spanContext().spanId,
  parent: span.parentSpanContext?.spanId,
  tags: span.attributes,
});
process.on("exit", () => console.log(JSON.stringify(exporter.getFinishedSpans().map(describe))));
