// The provider alone detects no resources, and the spans stay in memory.
import { createRequire, register } from "node:module";
import { context, propagation, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { W3CTraceContextPropagator } from "@opentelemetry/core";
import { KafkaJsInstrumentation } from "@opentelemetry/instrumentation-kafkajs";
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";

if (process.argv.includes("import")) register("@opentelemetry/instrumentation/hook.mjs", import.meta.url);
const exporter = new InMemorySpanExporter();
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
context.setGlobalContextManager(new AsyncLocalStorageContextManager());
propagation.setGlobalPropagator(new W3CTraceContextPropagator());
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
