import { Ottla } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { SchemaRegistry } from "@ottla/schemas";
import { expect, test } from "vitest";
import { command } from "../../packages/cli/src/commands/command.test.kit.ts";
import { copyRegistry } from "../../packages/cli/src/schemas/copy-registry.ts";
import { askRegistry } from "../formats/registry.ts";
import { temporaryDirectory } from "./ottla.ts";

function startNode(dataDir: string): Promise<Node> {
  const listeners = Object.fromEntries(["", "grpc.", "node.", "http."].map((kind) => [`${kind}listeners`, "127.0.0.1:0"]));
  return Node.start({ config: { "data.dir": dataDir, "http.api.enable": "local", ...listeners }, logger: silentLogger });
}

const httpOf = (node: Node): string => `127.0.0.1:${node.httpAddress?.port}`;

async function mirror(...args: string[]) {
  const { code, printed } = command({ bootstrap: [] }, "mirror", ...args);
  return { code: await code, ...printed };
}

async function register(node: Node, type: string): Promise<number> {
  return (await askRegistry<{ id: number }>(httpOf(node), "POST", `/subjects/${type}/versions`, { schema: `"${type}"` })).id;
}

async function moveSchemas(from: Node, to: Node): Promise<void> {
  const registryOf = (node: Node) => new SchemaRegistry({ url: `http://${httpOf(node)}/registry` });
  await copyRegistry(registryOf(from), registryOf(to), { dryRun: false, reservesIds: true, signal: new AbortController().signal });
}

test("the steps of the guide move records, a group and a schema, and move them back", async () => {
  await using directory = await temporaryDirectory();
  await using source = await startNode(`${directory.path}/source`);
  await using target = await startNode(`${directory.path}/target`);
  await using before = new Ottla({ bootstrap: source.bootstrap });
  await before.admin().createTopic({ name: "orders", partitions: 1 });
  await before.producer().send("orders", { value: "a" });
  await before.admin().commitGroupOffsets("billing", [{ topic: "orders", partition: 0, offset: 1 }]);
  const [from, to] = [source.kafkaBootstrap.join(), target.bootstrap.join()];
  const route = ["--from", from, "--to", to];
  expect((await mirror("start", "--from", to, "--to", to)).errors).toContain("the same cluster");
  expect((await mirror("start", "--from", to, "--to", from)).errors).toContain("gRPC listener");
  expect((await mirror("finish", ...route)).errors).toContain("has no mirror of this source");

  const registries = ["--from-registry", `http://${httpOf(source)}/registry`, "--to-registry", `http://${httpOf(target)}/registry`];
  const started = command(target, "mirror", "start", ...route, ...registries, "--metrics", "0");
  await expect.poll(async () => (await mirror("status", ...route)).output).toMatch(/orders +copying +0.*billing +ready.*Nothing blocks/s);
  const metrics = await fetch(/http:\S+/.exec(started.printed.errors)?.[0] ?? "");
  expect(await metrics.text()).toContain('ottla_mirror_lag_offsets{topic="orders"} 0');
  expect((await mirror("finish", ...route, "--accept-loss")).errors).toContain('"orders" has not stopped');
  expect((await mirror("finish", "--from", httpOf(source), "--to", to, "--accept-loss")).errors).toContain("leave out --from");
  started.interrupt();
  await started.code;
  expect(await mirror("verify", ...route)).toMatchObject({ code: 0, output: expect.stringMatching(/orders +1 +0/) });

  const { id } = await askRegistry<{ id: number }>(httpOf(source), "POST", "/subjects/orders-value/versions", { schema: '"string"' });
  expect((await mirror("finish", ...route, ...registries, "--quiet-for", "0s")).output).toContain("Made 1 topic writable");
  expect(await askRegistry(httpOf(target), "GET", `/schemas/ids/${id}`)).toMatchObject({ schema: '"string"' });
  const own = await askRegistry<{ id: number }>(httpOf(target), "POST", "/subjects/own/versions", { schema: '"int"' });
  expect(own.id).toBeGreaterThan(id + 1_000_000);
  expect(await askRegistry(httpOf(target), "GET", "/subjects?deleted=true")).toEqual(["orders-value", "own"]);
  await using after = new Ottla({ bootstrap: target.bootstrap });
  expect(await after.producer().send("orders", { value: "b" })).toMatchObject({ offset: 1 });
  expect((await mirror("back", "--from", to, "--to", from)).output).toMatch(/orders +1 +0.*billing +ready.*has all records/s);
  expect(await mirror("status", "--no-acls", ...route)).toMatchObject({ code: 0, output: expect.stringContaining("were copied back") });
});

test("a move reserves schema ids above the highest that the source has ever used", async () => {
  await using directory = await temporaryDirectory();
  await using source = await startNode(`${directory.path}/source`);
  await using target = await startNode(`${directory.path}/target`);
  await register(source, "string");
  await askRegistry(httpOf(source), "PUT", "/mode/gone", { mode: "IMPORT" });
  await askRegistry(httpOf(source), "POST", "/subjects/gone/versions", { schema: '"int"', id: 50_000_000 });
  for (const query of ["", "?permanent=true"]) await askRegistry(httpOf(source), "DELETE", `/subjects/gone${query}`);
  await moveSchemas(source, target);
  expect(await register(target, "long")).toBeGreaterThan(51_000_000);
});

test("two moves without any schema do not reserve the same ids", async () => {
  await using directory = await temporaryDirectory();
  await using source = await startNode(`${directory.path}/source`);
  await using target = await startNode(`${directory.path}/target`);
  await moveSchemas(source, target);
  await moveSchemas(target, source);
  expect(await register(source, "int")).not.toBe(await register(target, "long"));
});

test.each([
  ["start --to localhost:2", "either --from HOST:PORT or --from-context"],
  ["start --from localhost:1 --to localhost:2 --topics *", "regular expression"],
  ["start --from localhost:1 --to localhost:2 --topics a,b", "not a list"],
  ["start --from localhost:1 --to localhost:2 --from-registry http://localhost:3", "needs both"],
  ["finish --from localhost:1 --to localhost:2 --wait 1s", "must be longer"],
])("mirror %s is rejected", async (line, why) => {
  expect(await mirror(...line.split(" "))).toMatchObject({ code: 2, errors: expect.stringContaining(why) });
});
