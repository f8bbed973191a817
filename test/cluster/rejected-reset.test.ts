import { Ottla } from "@ottla/client";
import { memoryHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { DATABASE_MARK } from "@ottla/protocol";
import { expect, test } from "vitest";

test("the broker logs the command with --force when it rejects a reset from a Kafka client", async () => {
  const host = memoryHost({ seed: 1, hostName: "node" });
  const run = <T>(promise: Promise<T>): Promise<T> => host.clock.run(promise);
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text), child: () => logger };
  const config = { "data.dir": "/data", listeners: "node:9092", "grpc.listeners": "node:9093", "http.listeners": "" };
  const node = await run(Node.start({ host, config, logger }));
  const ottla = new Ottla({ bootstrap: "node:9092", host: memoryHost({ seed: 2, beside: host, hostName: "program" }), logger: false });
  const admin = ottla.admin();
  await run(admin.createTopic({ name: "orders", partitions: 1 }));
  const commit = (offset: number, metadata: string): Promise<unknown> =>
    run(admin.commitGroupOffsets("billing", [{ topic: "orders", partition: 0, offset, metadata }], { force: true }));
  await commit(5, `${DATABASE_MARK} shop`);
  await expect(commit(2, "")).rejects.toMatchObject({ error: "INVALID_COMMIT_OFFSET_SIZE" });
  expect(warnings.at(-1)).toContain("ottla group reset-offsets billing --topic orders:0 --to-offset 2 --execute --force");
  await run(ottla.close());
  await run(node.close());
});
