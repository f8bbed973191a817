import { Ottla } from "@ottla/client";
import { delay, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { TestCluster } from "../../packages/simulator/src/cluster/cluster.test.kit.ts";

/** Reads a topic until its end while a transaction is open for `openMs`.
 * @returns the values, and what the client has logged about open transactions, each with its level */
async function readDuringTransaction(kind: "assign" | "group", openMs: number): Promise<{ values: string[]; logged: string[] }> {
  const [values, logged]: [string[], string[]] = [[], []];
  await using at = await TestCluster.start(1);
  await at.run(async () => {
    const log = (level: string) => (_: object, message: string) =>
      void (message.includes("transaction") && logged.push(`${level}: ${message}`));
    const logger = { ...silentLogger, info: log("info"), warn: log("warn"), error: log("error") };
    await using reader = new Ottla({ host: at.client, ...at.cluster.grpcAccess, logger });
    await reader.admin().createTopic({ name: "orders", partitions: 1 });
    await at.ottla.producer().send("orders", { value: "before" });
    const read = async (): Promise<void> => {
      const consumer =
        kind === "assign"
          ? reader.consumer({ assign: ["orders"], until: "end" })
          : reader.consumer({ group: "billing", topics: ["orders"], until: "end" });
      for await (const { value } of consumer) values.push(String(value));
    };
    let reading = Promise.resolve();
    await at.ottla.producer({ transactionalId: "shop" }).transaction(async (tx) => {
      await tx.send("orders", { value: "within" });
      await at.ottla.producer().send("orders", { value: "after" });
      reading = read();
      await delay(at.driver.clock, openMs);
    });
    await reading;
  });
  return { values, logged };
}

test.each(["assign", "group"] as const)('a consumer with %s and until: "end" says that it stops at an open transaction', async (kind) => {
  expect(await readDuringTransaction(kind, 20_000)).toEqual({
    values: ["before"],
    logged: [expect.stringMatching(/^info: .*open transaction.*orders\/0 from offset 1/)],
  });
});

test.each(["assign", "group"] as const)('a consumer with %s and until: "end" silently waits for a short transaction', async (kind) => {
  expect(await readDuringTransaction(kind, 100)).toEqual({ values: ["before", "within", "after"], logged: [] });
});
