import type { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { explore, type Scene } from "../index.ts";

const topics = ["orders", "invoices"];
async function shop(ottla: Ottla): Promise<void> {
  const producer = ottla.producer();
  for (let id = 1; id <= 20; id++) {
    await producer.send("orders", { key: String(id), value: "tea" });
    await new Promise((resolve) => setTimeout(resolve, 400));
  }
}

/** @param isCareful whether an order counts as processed only once its invoice is stored */
async function bill(ottla: Ottla, isCareful: boolean): Promise<void> {
  const producer = ottla.producer();
  const charge = async (key: Buffer | null): Promise<void> => {
    await new Promise((resolve) => setTimeout(resolve, 200)); // the payment service
    await producer.send("invoices", { key, value: "paid" });
  };
  await ottla.consumer({ group: "billing", topics: ["orders"], autoCommitIntervalMs: 100 }).run({
    eachRecord: async ({ key }) => {
      const charged = charge(key);
      if (isCareful) await charged;
    },
  });
}

function eachOrderHasAnInvoice({ check }: Scene): void {
  check("each order has an invoice", (all) => {
    const paid = new Set(all("invoices").map(({ key }) => key));
    expect(all("orders").filter(({ key }) => !paid.has(key))).toEqual([]);
  });
}

test("a service that awaits its sends before it commits loses no invoice, whichever processes crash", { tags: "slow" }, async () => {
  const wanted = Math.ceil(50 / Number(process.env["SWEEP_STRIDE"]));
  const firstSeed = Number(process.env["SWEEP_SEED"]) + 1;
  const { seeds } = await explore({ topics, firstSeed, seeds: wanted, seconds: 600 }, (scene) => {
    scene.spawn("shop", shop, { dies: false });
    scene.spawn("billing", (ottla) => bill(ottla, true));
    eachOrderHasAnInvoice(scene);
  });
  expect(seeds).toBe(wanted);
});

test("a service that commits before the work is done is found out, and the seed repeats it", { tags: "slow" }, async () => {
  const scenario = (scene: Scene): void => {
    scene.spawn("shop", shop, { dies: false });
    scene.spawn("billing", (ottla) => bill(ottla, false));
    eachOrderHasAnInvoice(scene);
  };
  const found = async (firstSeed: number, seeds: number): Promise<string> => {
    const failure: unknown = await explore({ topics, firstSeed, seeds, seconds: 600 }, scenario).catch((error: unknown) => error);
    return failure instanceof Error ? failure.message : "";
  };
  const first = await found(1, 200);
  expect(first).toMatch(/^Seed \d+: "each order has an invoice" does not hold: [^]*billing is killed[^]*To reproduce: OTTLA_SEED=\d+$/);
  expect(await found(Number(/\d+/.exec(first)?.[0]), 1)).toBe(first);
});
