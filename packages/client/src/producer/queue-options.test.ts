import { silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";

test.each([
  ["delay", "record"],
  ["priority", "record"],
  ["jobId", "record"],
  ["delay", "options"],
  ["priority", "options"],
  ["jobId", "options"],
  ["deliverAt", "options"],
])("%s in the %s of a send is reported once for the client, and the record is sent", async (option, place) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const logged: unknown[] = [];
  const client = cluster.client({ logger: { ...silentLogger, error: (fields) => void logged.push(fields) } });
  const record = { value: "job", ...(place === "record" && { [option]: 5 }) };
  const options = place === "options" ? { [option]: 5 } : {};
  await cluster.run(client.producer().sendAll("t", [{ value: "plain" }]));
  expect(logged).toEqual([]);
  await cluster.run(client.producer().sendAll("t", [record], options));
  expect(logged).toEqual([{ option }]);
  await cluster.run(client.producer().send("t", record, options));
  expect(logged).toEqual([{ option }]);
  expect(await cluster.values("t")).toEqual(["plain", "job", "job"]);
});
