import { json, Ottla, topic } from "@ottla/client";
import { explore, useCluster } from "@ottla/test";
import { describe, expect, test } from "vitest";

const reports = topic("reports", json<{ from: number | null; until: number }>(), { tombstones: false });

function runReports(ottla: Ottla, everyMs: number, signal?: AbortSignal): Promise<void> {
  return ottla.schedule({ name: "reports", everyMs }).run({
    ...(signal && { signal }),
    eachTick: ({ scheduledAt, previousAt }, tx) =>
      tx.send(reports, { value: { from: previousAt?.getTime() ?? null, until: scheduledAt.getTime() } }),
  });
}

describe("on a test cluster", () => {
  const cluster = useCluster({ topics: [reports] });

  test.each([1, 2])("a schedule that a test starts knows nothing of the previous test (%i)", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    void runReports(ottla, 100);
    const [first, second] = await cluster.received(reports, 2);
    expect([first?.value.from, second?.value.from]).toEqual([null, first?.value.until]);
  });

  test("a running schedule continues after a reset", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    void runReports(ottla, 100);
    await cluster.received(reports, 1);
    await cluster.reset();
    const [first] = await cluster.received(reports, 1);
    expect(first?.value.from).toBeTypeOf("number");
  });
});

test.each([{}, { imitate: "kafka-3.9" }] as const)(
  "two versions of a schedule send each tick once while processes and brokers crash, hang and lose their network (%j)",
  async (cluster) => {
    const seeds = Math.ceil(50 / Number(process.env["SWEEP_STRIDE"]));
    await explore({ ...cluster, topics: [{ ...reports, partitions: 1 }], seeds, faultSeconds: 20 }, ({ spawn, check }) => {
      const endMs = Date.now() + 60_000;
      for (const [name, everyMs] of Object.entries({ a: 500, b: 500, c: 700 }))
        spawn(name, (ottla) => {
          const stop = new AbortController();
          setTimeout(() => stop.abort(), endMs - Date.now());
          return runReports(ottla, everyMs, stop.signal);
        });
      check("each report begins where the previous one ended, and the schedule has recovered", (topics) => {
        const sent = topics(reports).map(({ value }) => value);
        expect(sent.map(({ from }) => from)).toEqual([null, ...sent.slice(0, -1).map(({ until }) => until)]);
        expect(sent.filter(({ from, until }) => from !== null && from >= until)).toEqual([]);
        expect(sent.at(-1)?.until).toBeGreaterThan(endMs - 35_000);
      });
    });
  },
);
