import { Ottla, type Producer } from "@ottla/client";
import { run } from "../../packages/cli/src/program.ts";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";

let node: TestNode;
let ottla: Ottla;
let producer: Producer;

beforeAll(async () => {
  node = await TestNode.start();
  ottla = new Ottla({ bootstrap: node.bootstrap, clientId: "shop" });
  await ottla.admin().createTopic({ name: "orders", partitions: 2 });
  producer = ottla.producer({ transactionalId: "checkout-1" });
});

afterAll(async () => {
  await ottla.close();
  await node[Symbol.asyncDispose]();
});

/** Runs the command line, with runs of spaces made one. */
async function command(...args: string[]): Promise<{ code: number; out: string; notes: string }> {
  let [out, notes] = ["", ""];
  const terminal = {
    interactive: false,
    write: (text: string | Uint8Array) => {
      out += Buffer.from(text).toString();
      return Promise.resolve();
    },
    error: (text: string) => void (notes += text),
  };
  const code = await run([...args, "--bootstrap", node.bootstrap.join(",")], { terminal, signal: new AbortController().signal });
  return { code, out: out.replaceAll(/ +/g, " "), notes };
}

test("an operator finds the transaction that readers wait for, and aborts it", async () => {
  await producer.transaction((tx) => void tx.send("orders", { value: "counted", partition: 0 }));
  expect((await command("transaction", "list")).out).toMatch(
    /^TRANSACTIONAL ID .*\ncheckout-1 committed - 1 min 0 s \d+ \d+ shop 127\.0\.0\.1\n$/,
  );
  let goOn = (): void => {};
  const stuck = producer.transaction(async (tx) => {
    await tx.send("orders", { value: "stuck", partition: 0 });
    await new Promise<void>((resolve) => (goOn = resolve));
  });
  const outcome = stuck.catch((error: Error) => error.message);
  await expect.poll(async () => (await command("transaction", "list", "--open")).out).toMatch(/\ncheckout-1 ongoing \d/);
  await ottla.producer().send("orders", { value: "waits", partition: 0 });
  expect((await command("transaction", "describe")).out).toMatch(
    /^checkout-1 ongoing for .*client shop \(127\.0\.0\.1\)\n Has written to orders:0\n$/,
  );
  expect((await command("consume", "orders")).out).toBe("counted\n");
  expect((await command("consume", "orders", "--isolation", "read_uncommitted")).out).toBe("counted\nstuck\nwaits\n");

  expect(await command("transaction", "abort", "checkout-1")).toMatchObject({ code: 0, out: "TRANSACTIONAL ID\ncheckout-1 aborted\n" });
  goOn();
  expect(await outcome).toContain("or an administrator has aborted it");
  expect((await command("consume", "orders")).out).toBe("counted\nwaits\n");
  expect(await command("transaction", "abort", "checkout-1")).toMatchObject({
    code: 1,
    notes: expect.stringContaining("no open transaction"),
  });
  expect(await command("transaction", "describe", "nobody")).toMatchObject({
    code: 1,
    notes: expect.stringContaining('"nobody": there is no such id'),
  });
});

test("a topic that ends with a transaction is read to its end without waiting, and leaves no lag", async () => {
  const other = ottla.producer({ transactionalId: "checkout-2" });
  await ottla.admin().createTopic({ name: "invoices" });
  await other.transaction((tx) => void tx.sendAll("invoices", [{ value: "1" }, { value: "2" }]));
  await other
    .transaction(async (tx) => {
      await tx.send("invoices", { value: "no" });
      throw new Error("aborted");
    })
    .catch(() => {});
  expect((await command("consume", "invoices", "--group", "audit")).out).toBe("1\n2\n");
  expect((await command("consume", "invoices", "--to", "2")).out).toBe("1\n2\n");
  expect((await command("group", "describe", "audit")).out).toMatch(/\ninvoices 0 5 5 0 0 - -\n/);
  // Other clients commit the offset after the last record.
  await ottla.admin().commitGroupOffsets("kafkajs", [{ topic: "invoices", partition: 0, offset: 2 }]);
  for (const ages of [true, false]) expect((await ottla.admin().groupLag("kafkajs", { ages })).map(({ lag }) => lag)).toEqual([0]);
});

test("only a transaction in doubt can be resolved, and only with one outcome", async () => {
  expect(await command("transaction", "list", "--in-doubt")).toMatchObject({ code: 0, notes: "No transaction is in doubt\n" });
  expect(await command("transaction", "resolve", "orders", "0", "3")).toMatchObject({
    code: 2,
    notes: expect.stringContaining("--commit or --abort"),
  });
  expect(await command("transaction", "resolve", "orders", "0", "3", "--commit")).toMatchObject({
    code: 1,
    notes: expect.stringContaining("No transaction in doubt begins at offset 3 of partition 0 of topic orders"),
  });
});
