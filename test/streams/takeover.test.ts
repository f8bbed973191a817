import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { clicks, counted, CountingProcess } from "./counting-process.ts";

const partitions = 4;
const keys = Array.from({ length: 20 }, (_, at) => `key-${at}`);

test("when a process is killed, another continues from its standby copy, and each record is counted once", async () => {
  const directory = await mkdtemp(join(tmpdir(), "ottla-takeover-"));
  const programs: CountingProcess[] = [];
  try {
    await using cluster = await ClusterProcesses.start({ directory });
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    const admin = ottla.admin();
    await admin.createTopics([clicks, counted].map(({ name }) => ({ name, partitions, replicationFactor: 3 })));
    programs.push(...["a", "b"].map((name) => new CountingProcess(cluster.bootstrap, join(directory, name), 1)));
    let rounds = 0;
    const send = async (): Promise<void> => {
      rounds += 1;
      await ottla.producer().sendAll(
        clicks,
        keys.map((key) => ({ key, value: { atMs: 0, filler: "" } })),
      );
    };
    while (!programs.every((program) => program.isSettled(partitions / 2, partitions / 2))) await send();
    const [killed] = programs;
    const killing = killed?.kill();
    for (let more = 0; more < 50; more += 1) await send();
    await killing;

    const counts = new Map<string | null, number>();
    await using consumer = ottla.consumer({ assign: [counted], offsetReset: "earliest" });
    for await (const { key, value } of consumer) {
      expect(value?.count).toBe((counts.get(key) ?? 0) + 1);
      counts.set(key, value?.count ?? 0);
      if (keys.every((each) => counts.get(each) === rounds)) break;
    }
    const history = await admin.groupHistory("counting");
    expect(history.find(({ kind }) => kind === "timed-out")?.reason).toBe("its connection broke, and it did not come back within 1 s");
  } finally {
    await Promise.all(programs.map((program) => program.kill()));
    await rm(directory, { recursive: true, force: true });
  }
});
