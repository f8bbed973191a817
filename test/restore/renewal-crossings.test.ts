import { SeededRandom } from "@ottla/host";
import { listPoints, verify } from "@ottla/remote";
import { expect, test } from "vitest";
import { SOURCE } from "./machines.test.kit.ts";
import { COMPACTED, Operated, TIERED } from "./operated.test.kit.ts";

const { signal } = new AbortController();
const RETENTION_MS = 7000;
const COPY = "memory://copy";

test.each([1, 2])(
  "renewals keep every restore point whole while the node crashes, the store fails and open transactions are trimmed (seed %i)",
  { tags: "slow", timeout: 120_000 },
  async (seed) => {
    const random = new SeededRandom(seed);
    const settings = {
      "remote.storage.object.bytes": seed % 2 === 0 ? 2048 : 1 << 20,
      "remote.backup.retention.ms": RETENTION_MS,
      "log.retention.check.interval.ms": 1000,
    };
    await using at = await Operated.with({ archive: TIERED, table: { ...COMPACTED, "max.compaction.lag.ms": "2000" } }, settings);
    const producer = at.client().producer({ transactionalId: "x", lingerMs: 0, compression: "none" });
    let expected = await at.read("archive");
    const offsetOf = (record: string): number => Number.parseInt(record);

    for (let step = 0; step < 12; step++) {
      const commits = random.below(2) === 0;
      const sent: string[] = [];
      let start = 0;
      const work = producer.transaction(async (tx) => {
        for (let count = 0; count < 4; count++) {
          const value = `${step}-${count}`;
          const { offset } = await tx.send("archive", { value });
          sent.push(`${offset}=${value}`);
          if (count === 1 && step % 4 === 1) start = offset;
          if (count % 2 === 1) await new Promise<void>((resolve) => at.clock.after(700, resolve));
        }
        if (!commits) throw new Error("aborted");
      });
      await at.run(work.catch((error: Error) => expect(error.message).toBe("aborted")));
      if (commits) expected.push(...sent);
      if (start > 0) await at.run(at.admin().deleteRecords([{ topic: "archive", partition: 0, before: start }]));
      expected = expected.filter((record) => offsetOf(record) >= start);
      await at.send("table", 4);

      at.stores.fault = () => (["fail", "lose-answer", { lateMs: 2000 }] as const)[random.below(30)] ?? { slowMs: 20 };
      await at.pass(random.below(RETENTION_MS));
      if (random.below(4) === 0) {
        at.crash(1);
        await at.startNode(1, settings);
      }
      at.stores.fault = null;
      await at.pass(1500);
      const store = at.stores.open(SOURCE);
      const { problems } = await verify({ store, codecs: at.host(1).codecs, points: await listPoints(store, signal) }, signal);
      expect(problems).toEqual([]);
      expect(await at.read("archive")).toEqual(expected);
    }

    await at.pass(5 * RETENTION_MS);
    expect(
      at
        .bucket()
        .keys()
        .filter((key) => key.startsWith("packs/")),
    ).toEqual([]);
    const table = (await at.read("table")).slice(-7);
    await at.run(producer.close());
    at.loseAll();
    await at.restore({ remoteStorageUrl: COPY });
    await at.startNode(1, { ...settings, "remote.storage.url": COPY });
    await at.pass(5 * RETENTION_MS);
    expect([await at.read("archive"), (await at.read("table")).slice(-7)]).toEqual([expected, table]);
    expect(await at.newest(COPY)).toMatchObject({ problems: [] });
  },
);
