import { expect, test } from "vitest";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";
import type { Admin } from "./admin.ts";

const where = { topic: "t", partition: 0 };

test.each<[string, (admin: Admin) => Promise<unknown>]>([
  ["listOffsets", (admin) => admin.listOffsets([{ ...where, at: "latest" }])],
  ["commitGroupOffsets", (admin) => admin.commitGroupOffsets("g", [{ ...where, offset: 0 }])],
  ["fetchGroupOffsets", (admin) => admin.fetchGroupOffsets("g", [where])],
])("%s fails with ClosedError if it is called before, during or after the client's close", async (_, call) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const client = cluster.client();
  const admin = client.admin();
  cluster.onCall = () => "silent";
  const open = call(admin).catch((error: unknown) => error);
  await cluster.clock.advance(500);
  const closed = client.close();
  const during = call(admin).catch((error: unknown) => error);
  await cluster.run(closed);
  const outcomes = await cluster.run(Promise.all([open, during, call(admin).catch((error: unknown) => error)]));
  for (const outcome of outcomes)
    expect(outcome).toMatchObject({ name: "ClosedError", message: expect.stringContaining("this client is closed") });
  expect(cluster.clock.monotonicMs()).toBeLessThan(1_000);
});
