import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { Ottla, type OttlaOptions } from "@ottla/client";
import { useCluster } from "@ottla/test";
import { describe, expect, test, vi } from "vitest";
import { ottla as command, temporaryDirectory } from "../../test/command/ottla.ts";
import { ClusterProcesses } from "../../test/rigs/cluster-processes.ts";
import { orders, payments, takePayments } from "./cashier.ts";
import setup from "./setup.ts";

/** Each user does its job with the permissions of the set-up, and the shop cannot pay itself. */
async function expectOrderToBePaid(optionsOf: (user: string) => OttlaOptions): Promise<void> {
  using _quiet = vi.spyOn(console, "log").mockImplementation(() => {});
  await using shop = new Ottla(optionsOf("shop"));
  await using cashier = new Ottla(optionsOf("cashier"));
  await using accounting = new Ottla(optionsOf("accounting"));
  await shop.producer().send(orders, { value: { id: 1, items: 2 } });
  const forged = shop.producer().send(payments, { value: { order: 1, amount: 0 } });
  await expect(forged).rejects.toMatchObject({ error: "TOPIC_AUTHORIZATION_FAILED" });

  const paid = new AbortController();
  const seen: unknown[] = [];
  await Promise.all([
    takePayments(cashier, "cashier-1", paid.signal),
    accounting.consumer({ assign: [payments], offsetReset: "earliest" }).run({
      signal: paid.signal,
      eachRecord: ({ value }) => {
        seen.push(value);
        paid.abort();
      },
    }),
  ]);
  expect(seen).toEqual([{ order: 1, amount: 5 }]);
}

describe("a test cluster", () => {
  const cluster = useCluster(setup);

  test("lets an order be paid", async () => {
    await expectOrderToBePaid((user) => {
      const { ca, password } = cluster.login(user);
      return { bootstrap: cluster.bootstrap, tls: { ca }, user, password };
    });
  });
});

test("a secured cluster of three nodes lets an order be paid after `ottla apply` of the same file", async () => {
  await using directory = await temporaryDirectory();
  const succeed = async (args: string[], env: Record<string, string> = {}): Promise<string> => {
    const { code, stdout, stderr } = await command(args, { cwd: directory.path, env });
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  };
  await succeed(["cert", "create", ...[1, 2, 3].flatMap((id) => ["--node", `${id}=127.0.0.1`])]);
  const certificate = (name: string): string => join(directory.path, "certificates", `${name}.pem`);
  await using cluster = await ClusterProcesses.start({
    directory: directory.path,
    settings: (id) => ({
      "ssl.keystore.location": certificate(`node-${id}`),
      "ssl.truststore.location": certificate("ca"),
      "grpc.security.protocol": "SASL_SSL",
      "node.security.protocol": "SSL",
      "sasl.initial.users": "admin=password-of-admin",
      "authorizer.class.name": "acl",
      "super.users": "User:admin",
    }),
  });
  const { bootstrap } = cluster;
  const admin = {
    OTTLA_BOOTSTRAP: bootstrap.join(),
    OTTLA_TLS_CA: certificate("ca"),
    OTTLA_USER: "admin",
    OTTLA_PASSWORD: "password-of-admin",
  };
  const file = join(import.meta.dirname, "setup.ts");

  expect(await command(["apply", file, "--check"], { env: admin })).toMatchObject({ code: 1, stdout: expect.stringContaining("payments") });
  await succeed(["apply", file], admin);
  for (const user of Object.keys(setup.users))
    await succeed(["user", "set", user], { ...admin, OTTLA_NEW_PASSWORD: `password-of-${user}` });
  const ci = { ...admin, OTTLA_USER: "ci", OTTLA_PASSWORD: "password-of-ci" };
  expect(await succeed(["apply", file, "--check"], ci)).toBe("");

  const ca = await readFile(certificate("ca"), "utf8");
  await expectOrderToBePaid((user) => ({ bootstrap, tls: { ca }, user, password: `password-of-${user}` }));

  await succeed(["acl", "allow", "shop", "write", "topic:payments"], admin);
  const byHand = await command(["apply", file, "--check"], { env: ci });
  expect(byHand).toMatchObject({ code: 1, stdout: expect.stringContaining("shop write topic:payments") });
});
