import { gunzipSync } from "node:zlib";
import type { LogEntry } from "kafkajs";
import { afterEach, describe, expect, test, vi } from "vitest";
import { libraries, type Library } from "./both.ts";

afterEach(() => void vi.unstubAllEnvs());

function logging({ Kafka }: Library, config = {}) {
  const entries: LogEntry[] = [];
  return { entries, kafka: new Kafka({ brokers: [], logCreator: () => (entry) => entries.push(entry), ...config }) };
}

describe.each(Object.entries(libraries))("%s", (_, library) => {
  const { logLevel, Partitioners } = library;

  test("logCreator gets the entries up to the level, which setLogLevel changes", () => {
    const { kafka, entries } = logging(library);
    const logger = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner }).logger();
    logger.debug("hidden");
    logger.info("shown", { order: 7 });
    kafka.logger().setLogLevel(logLevel.ERROR);
    logger.warn("hidden");
    logger.namespace("Mine", logLevel.DEBUG).debug("own level");
    expect(entries).toMatchObject([
      {
        namespace: "Producer",
        level: 4,
        label: "INFO",
        log: { timestamp: expect.any(String), logger: "kafkajs", message: "shown", order: 7 },
      },
      { namespace: "Mine", level: 5, label: "DEBUG" },
    ]);
  });

  test("KAFKAJS_LOG_LEVEL overrides the option, and the console gets JSON", () => {
    vi.stubEnv("KAFKAJS_LOG_LEVEL", "warn");
    using warn = vi.spyOn(console, "warn").mockImplementation(() => {});
    new library.Kafka({ brokers: [], logLevel: logLevel.NOTHING }).logger().namespace("Mine").warn("late", { order: 7 });
    expect(warn.mock.calls.map(([line]) => JSON.parse(line))).toMatchObject([{ level: "WARN", message: "[Mine] late", order: 7 }]);
  });

  test("an unknown event, and idempotence without retries, are rejected", () => {
    const { kafka } = logging(library);
    expect(kafka.producer().events).toEqual(logging(libraries.kafkajs).kafka.producer().events);
    expect(() => kafka.producer().on("connect" as never, () => {})).toThrow(library.KafkaJSNonRetriableError);
    expect(() => kafka.producer({ idempotent: true, retry: { retries: 0 } })).toThrow(library.KafkaJSNonRetriableError);
  });

  test("programs can call the codec for gzip", async () => {
    const codec = library.CompressionCodecs[library.CompressionTypes.GZIP]();
    const compressed = await codec.compress({ buffer: Buffer.from("tea") });
    expect([gunzipSync(compressed), await codec.decompress(compressed)].join()).toBe("tea,tea");
  });
});

test("each option without effect is named once", () => {
  using _ = vi.spyOn(libraries.ottla.CompressionCodecs, "2" as never);
  const { kafka, entries } = logging(libraries.ottla, { connectionTimeout: 1, authenticationTimeout: undefined, retry: { retrys: 1 } });
  for (const maxInFlightRequests of [1, 2]) kafka.producer({ maxInFlightRequests });
  expect(entries.map(({ log }) => log["option"])).toEqual([
    "connectionTimeout",
    "CompressionCodecs[Snappy]",
    "maxInFlightRequests",
    "retrys",
  ]);
});

/** The admin's errors take other arguments. The last three are internal to kafkajs, and have only their name and parent here. */
const OTHER_CONSTRUCTORS = /Delete|Create|Alter|Aggregate|Invariant|NoBroker|MemberId/;
const errorNames = Object.keys(libraries.kafkajs).filter((name) => name.startsWith("KafkaJS") && !OTHER_CONSTRUCTORS.test(name));

test.each(errorNames)("%s has the same parent and fields", (name) => {
  const everyOption = new Proxy({}, { get: (_, option) => option });
  for (const source of ["text", Object.assign(new Error("text"), { type: "CORRUPT_MESSAGE", code: 2 })]) {
    const [ours, theirs] = [libraries.ottla, libraries.kafkajs].map((library) => {
      const Class = Reflect.get(library, name);
      const error = new Class(source, everyOption);
      return { ...error, message: error.message, cause: error.cause, parent: Object.getPrototypeOf(Class).name };
    });
    expect(ours).toEqual(theirs);
  }
});

test("a logLevel of NaN is the default, as its warning says", () => {
  const { kafka, entries } = logging(libraries.ottla, { logLevel: Number.NaN });
  kafka.logger().debug("hidden");
  expect(entries.map(({ label }) => label)).toEqual(["WARN"]);
});
