import { appendFile, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort } from "../../rigs/ports.ts";
import { Program } from "../rig/program.ts";
import { untilEqual } from "../rig/until.ts";
import { java, whyNoFrameworks } from "./java.ts";
import { withCluster } from "./with-cluster.ts";

const rounds = 40;
const linesPerRound = 25;
const everyMs = 500;

test(
  "Kafka Connect copies a file into a topic exactly once, and on into another file, while a broker and its worker are killed",
  { timeout: 400_000 },
  async ({ skip }) => {
    await withCluster(whyNoFrameworks, skip, async (cluster) => {
      const directory = await mkdtemp(join(tmpdir(), "ottla-connect-"));
      const [source, target, settings] = [join(directory, "source"), join(directory, "target"), join(directory, "worker.properties")];
      const topic = await cluster.topic(1);
      const address = `http://127.0.0.1:${await freePort()}`;
      await writeFile(source, "");
      await writeFile(settings, worker(cluster.bootstrap, address, cluster.freshName()));
      const start = (): Program => new Program(java("org.apache.kafka.connect.cli.ConnectDistributed", settings), { onLine() {} });
      let connect = start();
      try {
        const file = { "tasks.max": "1", file: source };
        await configure(address, "from-file", {
          ...file,
          "connector.class": "FileStreamSource",
          topic,
          "exactly.once.support": "required",
        });
        await configure(address, "to-file", { ...file, "connector.class": "FileStreamSink", file: target, topics: topic });
        const lines: string[] = [];
        for (let round = 0; round < rounds; round++) {
          const some = Array.from({ length: linesPerRound }, (_, at) => `line ${round * linesPerRound + at}`);
          lines.push(...some);
          await appendFile(source, some.map((line) => `${line}\n`).join(""));
          // The kills are meant for a worker that copies, not for one that is still starting its tasks.
          if (round === 0) await cluster.readCommitted({ topic, partition: 0 }, 0, lines.length);
          if (round === 10) await cluster.killLeader({ topic, partition: 0 });
          if (round === 20) {
            await connect.kill();
            connect = start();
          }
          if (round === 30) await cluster.revive({ topic, partition: 0 });
          await new Promise((resolve) => setTimeout(resolve, everyMs));
        }
        // The start of the new worker must not count against the time for which the read waits.
        await untilEqual(async () => (await fetch(`${address}/connectors/from-file`)).ok, true);
        const stored = await cluster.readCommitted({ topic, partition: 0 }, 0, lines.length);
        expect(stored.map(({ value }) => value)).toEqual(lines);
        // A sink writes lines again that it had not committed when it was killed, behind what may be half a line.
        await untilEqual(async () => {
          const text = await readFile(target, "utf8");
          return lines.filter((line) => !text.includes(`${line}\n`));
        }, []);
      } catch (error) {
        throw new Error(`Connect ${connect.state}`, { cause: error });
      } finally {
        await connect.kill();
        await rm(directory, { recursive: true, force: true });
      }
    });
  },
);

function worker(bootstrap: string, address: string, name: string): string {
  const topics = ["config", "offset", "status"].flatMap((kind) => [
    `${kind}.storage.topic=${name}-${kind}`,
    `${kind}.storage.replication.factor=-1`,
  ]);
  const text = "org.apache.kafka.connect.storage.StringConverter";
  return [
    ...[`bootstrap.servers=${bootstrap}`, `group.id=${name}`, ...topics, `listeners=${address}`],
    ...[`key.converter=${text}`, `value.converter=${text}`, "plugin.discovery=service_load", "exactly.once.source.support=enabled"],
    ...["offset.flush.interval.ms=1000", "session.timeout.ms=6000", "heartbeat.interval.ms=500", "scheduled.rebalance.max.delay.ms=0"],
    // The consumer of a killed sink keeps its partition for as long: 45 s by default.
    ...["consumer.session.timeout.ms=6000", "consumer.heartbeat.interval.ms=500"],
  ].join("\n");
}

/** Creates a connector, once the worker answers. */
async function configure(address: string, name: string, config: Readonly<Record<string, string>>): Promise<void> {
  const put = async (): Promise<boolean> => {
    const body = JSON.stringify(config);
    const headers = { "content-type": "application/json" };
    const answer = await fetch(`${address}/connectors/${name}/config`, { method: "PUT", headers, body });
    if (!answer.ok) throw new Error(`Connect said ${answer.status}: ${await answer.text()}`);
    return true;
  };
  // A worker that starts on a busy machine takes long to open its port.
  await untilEqual(put, true, 120_000);
}
