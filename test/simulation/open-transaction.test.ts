import { Ottla } from "@ottla/client";
import { delay, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { TestCluster } from "../../packages/simulator/src/cluster/cluster.test.kit.ts";

/** Reads a topic until its end while a transaction is open for `openMs`.
 * @returns the values, and the errors that the client has logged, which are what the default logger shows */
async function readDuringTransaction(kind: "assign" | "group", openMs: number): Promise<{ values: string[]; errors: string[] }> {
  const [values, errors]: [string[], string[]] = [[], []];
  await using at = await TestCluster.start(1);
  await at.run(async () => {
    const logger = { ...silentLogger, error: (_: object, message: string) => void errors.push(message) };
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
  return { values, errors };
}

test.each(["assign", "group"] as const)('a consumer with %s and until: "end" says that it stops at an open transaction', async (kind) => {
  expect(await readDuringTransaction(kind, 20_000)).toEqual({
    values: ["before"],
    errors: [expect.stringMatching(/open transaction.*orders\/0 from offset 1/)],
  });
});

test.each(["assign", "group"] as const)('a consumer with %s and until: "end" silently waits for a short transaction', async (kind) => {
  expect(await readDuringTransaction(kind, 100)).toEqual({ values: ["before", "within", "after"], errors: [] });
});
