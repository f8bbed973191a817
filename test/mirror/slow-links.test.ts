import { linkProfiles } from "@ottla/host";
import { copyBack, verify } from "@ottla/mirror";
import { expect, test } from "vitest";
import { type Site, type SiteOptions, TwoClusters } from "./simulated/two-clusters.ts";

interface Case {
  readonly link: keyof typeof linkProfiles;
  /** The cluster that is far from the mirror. */
  readonly far: "source" | "target";
  readonly partitions: number;
  readonly recordBytes: number;
  readonly imitate?: SiteOptions["imitate"];
}

/** The backlog takes this long at the link's full bandwidth, so that the start of a command matters little. */
const BACKLOG_MS = { region: 10_000, vpn: 40_000, edge: 200_000 };
/** The default of `ottla mirror finish --wait`. */
const FINISH_WAIT_MS = 600_000;
const LIMIT_MS = 3_600_000;
const ignore = (): void => {};

/** Sends each record in a batch of its own. */
async function send({ ottla }: Site, { partitions, recordBytes }: Case, count: number): Promise<void> {
  await using producer = ottla.producer({ compression: "none" });
  const value = new Uint8Array(recordBytes);
  for (let at = 0; at < count; at++) await producer.send("orders", { partition: at % partitions, value });
}

test.each<Case>([
  { link: "region", far: "source", partitions: 1, recordBytes: 500_000 },
  { link: "vpn", far: "target", partitions: 12, recordBytes: 50_000 },
  { link: "edge", far: "source", partitions: 12, recordBytes: 50_000, imitate: "kafka-4" },
  { link: "edge", far: "source", partitions: 1, recordBytes: 1_000_000 },
  { link: "edge", far: "target", partitions: 1, recordBytes: 1_000_000 },
])(
  "the copy, verify and the way back fill the $link link to the $far, with $partitions partitions and $recordBytes bytes a record",
  (given) =>
    new TwoClusters(1, { imitate: given.imitate }).run(async (both) => {
      const { source, target, driver } = both;
      const link = linkProfiles[given.link];
      const { links, machines, programMachines } = both[given.far].cluster;
      const [node = ""] = machines.map(({ hostName }) => hostName);
      const programs = programMachines.map(({ hostName }) => hostName);
      for (const program of programs) links.limit(program, node, { ...link, queueMs: 250 });
      const backlogMs = BACKLOG_MS[given.link];
      const bytes = (backlogMs * link.bytesPerSecond) / 1000;
      const count = bytes / given.recordBytes;
      const carriedBytes = (): number =>
        programs.reduce((sum, program) => sum + links.transmittedBytes(node, program) + links.transmittedBytes(program, node), 0);
      /** The process of the work must have started, because a start resets its counters. */
      const expectEfficient = async (work: () => Promise<unknown>): Promise<void> => {
        const [startMs, bytesBefore] = [driver.clock.monotonicMs(), carriedBytes()];
        await work();
        expect(backlogMs / (driver.clock.monotonicMs() - startMs)).toBeGreaterThan(0.6);
        expect((carriedBytes() - bytesBefore) / bytes).toBeLessThan(1.15);
      };
      // A read ends with its segment, and the simulator's segments are tiny.
      await source.admin.createTopic({ name: "orders", partitions: given.partitions, configs: { "segment.bytes": String(1 << 30) } });

      await send(source, given, count);
      const mirror = both.start();
      await expectEfficient(async () => {
        while (mirror.copiedBytes < bytes) await both.pause(100);
      });
      both.kill();

      const route = both.route();
      await expectEfficient(async () => expect(await verify(route, ignore)).toMatchObject([{ equalRecords: count, problems: [] }]));

      await send(source, given, count / 10);
      await both.finish([], FINISH_WAIT_MS);
      expect(both.notices).toEqual([]);

      await send(target, given, count);
      const back = both.routeBack();
      await expectEfficient(async () => {
        const { topics } = await copyBack(back, { onNotice: ignore, onRecords: ignore });
        expect(topics).toMatchObject([{ copiedRecords: count, problem: null }]);
      });
    }, LIMIT_MS),
);
