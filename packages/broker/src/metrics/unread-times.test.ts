import { expect, test } from "vitest";
import { beginTransaction, endTransaction, openRig } from "../partition/partition.test.kit.ts";
import { groupSeries } from "./group-series.ts";
import { UnreadTimes } from "./unread-times.ts";

test("end markers and aborted records do not count as lag, but records of open transactions do", async () => {
  const rig = await openRig();
  const { partition, host } = rig;
  const times = new UnreadTimes(host);
  /** The lag in records, under both names, and in seconds of a group that has committed this offset. */
  const lag = async (offset: number): Promise<unknown[]> => {
    const position = { group: "g", topic: "orders", partition, offset, next: offset, end: partition.highWatermark, unreadSinceMs: null };
    await rig.run(times.updatePositions([position]));
    const series = groupSeries([position], { maxDetailed: Infinity, clusterId: "c", nowMs: host.clock.wallMs() });
    const names = ["kafka_consumergroup_lag", "kafka_consumergroup_group_lag", "kafka_consumergroup_group_lag_seconds"];
    return names.map((name) =>
      series.flatMap((metric) =>
        metric.name === name && metric.type === "gauge" ? metric.values.map(({ value }) => Math.floor(value)) : [],
      ),
    );
  };
  await beginTransaction(rig, 1);
  await endTransaction(rig, 1, true);
  expect(await lag(1)).toEqual([[0], [0], [0]]);
  await beginTransaction(rig, 2);
  await host.clock.advance(5_000);
  expect(await lag(1)).toEqual([[2], [2], [5]]);
  await endTransaction(rig, 2, false);
  expect(await lag(1)).toEqual([[0], [0], [0]]);
  await beginTransaction(rig, 3);
  await endTransaction(rig, 3, true);
  await host.clock.advance(3_000);
  expect(await lag(1)).toEqual([[5], [5], [3]]);
  expect(await lag(0)).toEqual([[6], [6], [8]]);
  await rig.close();
});
