import * as opentelemetry from "@opentelemetry/api";
import { string } from "@ottla/client";
import { stream } from "@ottla/streams";
import { expect, test } from "vitest";
import { Sdk } from "../cluster/opentelemetry.test.kit.ts";
import { simulated, slowCodec } from "./simulated.test.kit.ts";

test("a partition that waits with a full buffer does not stop the others, and says why it waits", () =>
  simulated({}, async (s) => {
    const { codec, release } = slowCodec();
    const short = stream("in", codec).filter((value) => value.length < 10);
    await using app = await s.start(short.map(String, string()).to("out"));
    await s.send({ value: "unknown", partition: 0 }, ...Array.from({ length: 12 }, () => ({ value: "x".repeat(500_000), partition: 0 })));
    await s.wait(20_000);
    await s.send({ value: "other", partition: 1 });
    await s.wait(2_000);
    expect([await s.values(), app.status.stalled, s.logged]).toEqual([["other"], [], []]);

    await s.wait(20_000);
    const reason = "the next record of in-0 waits for its schema from the registry";
    expect(app.status.stalled).toEqual([{ topic: "in", partition: 0, stalledMs: expect.any(Number), reason }]);
    expect(s.logged).toEqual([`no progress in in-0 for 30 s: ${reason}`]);

    release();
    await s.send({ value: "last", partition: 0 });
    await s.wait(3_000);
    expect([await s.values(), app.status.stalled]).toEqual([["other", "unknown", "last"], []]);
  }));

test("a program whose output cannot be written is stalled, however often it starts over", () =>
  simulated({ createsTopics: false }, async (s) => {
    await using sdk = new Sdk();
    await using app = await s.start(stream("in", string()).to("missing"), { opentelemetry });
    await s.send({ value: "a", partition: 1 });
    await s.wait(40_000);
    expect(app.status.stalled).toMatchObject([{ topic: "in", partition: 1 }]);
    expect(s.logged.filter((text) => text.startsWith("no progress in in-1"))).toHaveLength(1);
    const [point] = await sdk.metric("ottla.consumer.stalled");
    expect(point?.value).toBeGreaterThanOrEqual(30);
    await s.ottla.admin().createTopic({ name: "missing", partitions: 1 });
    await s.wait(20_000);
    expect([await s.values("missing"), app.status.stalled]).toEqual([["a"], []]);
  }));

test("a program that has read everything is not stalled", () =>
  simulated({ protocol: "kafka" }, async (s) => {
    await using app = await s.start(stream("in", string()).groupBy(String).count().to("out"));
    await s.send({ value: "a" });
    await s.wait(40_000);
    expect([app.status.stalled, s.logged]).toEqual([[], []]);
  }));
