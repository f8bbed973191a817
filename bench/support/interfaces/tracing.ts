import { createRequire } from "node:module";
import * as opentelemetry from "@opentelemetry/api";
import type { Ottla } from "@ottla/client";
import type { Entry, Side, Trial } from "./trial.ts";

/** The SDK is among the packages that only the tests install. */
const requireExtra = createRequire(new URL("../../../test/package.json", import.meta.url));

/** Sends and consumes the records with an SDK that samples every span and exports none. */
function traced(connect: (trial: Trial) => Ottla, around: <T>(name: string, work: () => T | Promise<T>) => T | Promise<T>): Side {
  return async (trial) => {
    opentelemetry.trace.setGlobalTracerProvider(new (requireExtra("@opentelemetry/sdk-trace").TracerProvider)());
    opentelemetry.context.setGlobalContextManager(
      new (requireExtra("@opentelemetry/context-async-hooks").AsyncLocalStorageContextManager)(),
    );
    opentelemetry.propagation.setGlobalPropagator(new (requireExtra("@opentelemetry/core").W3CTraceContextPropagator)());
    trial.defer(() => [opentelemetry.trace, opentelemetry.context, opentelemetry.propagation].forEach((api) => api.disable()));
    const [ottla, topic, records] = [connect(trial), await trial.topic(), trial.records()];
    await ottla.connect();
    const seen: string[] = [];
    await trial.time(async () => {
      const producer = ottla.producer();
      await Promise.all(records.map(async (record) => around("send", () => producer.send(topic, record))));
      await ottla
        .consumer({ group: trial.id, topics: [topic], count: trial.count })
        .run({ eachRecord: ({ value }) => around("process", () => void seen.push(String(value))) });
    });
    return seen;
  };
}

export const tracing: Entry[] = [
  {
    name: "opentelemetry: send and eachRecord",
    beside: "a span around each call",
    counts: [100, 5_000],
    ours: traced(
      (trial) => trial.client({ opentelemetry }),
      (_, work) => work(),
    ),
    plain: traced(
      ({ ottla }) => ottla,
      (name, work) =>
        opentelemetry.trace.getTracer("bench").startActiveSpan(name, async (span) => {
          try {
            return await work();
          } finally {
            span.end();
          }
        }),
    ),
  },
];
