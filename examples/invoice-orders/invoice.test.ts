import { join } from "node:path";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { Program } from "../example.test.kit.ts";

test("each order gets one invoice, although the shop is killed", async () => {
  await using node = await TestNode.start();
  const start = () => Program.start("invoice-orders/invoice.ts", ["200", join(node.directory, "shop")], node.bootstrap);
  const killed = await start();
  await killed.printed(/100 orders/);
  await killed.end("SIGKILL");
  await using next = await start();
  expect(await next.ended).toEqual({ code: 0, signal: null });
  expect(next.output).toContain("Done: 200 orders, 200 invoices");
});
