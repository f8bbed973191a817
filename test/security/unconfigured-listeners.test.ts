import { Ottla } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import { services } from "@ottla/protocol";
import { expect, test } from "vitest";
import { dialNode } from "../../packages/node/src/cluster/dial.ts";
import { machines, start } from "../../packages/node/src/cluster.test.kit.ts";

const addresses = { "data.dir": "/data", "grpc.listeners": "node-1:9093", "http.listeners": "" };
const admin = { user: "admin", password: "pencil" };

function loggerInto(warnings: string[]): Logger {
  const logger: Logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text), child: () => logger };
  return logger;
}

test("with a password on the Kafka port only, neither gRPC clients nor nodes get in without a login", async () => {
  const [host, other] = machines();
  const { clock } = host;
  const config = { listeners: "SASL_PLAINTEXT://node-1:9092", "controller.quorum.voters": "1@node-1:9095" };
  const node = await clock.run(start(host, { ...addresses, ...config, "sasl.initial.users": "admin=pencil" }));
  const anonymous = new Ottla({ host: other, bootstrap: "node-1:9093", logger: false });
  const known = new Ottla({ host: other, bootstrap: "node-1:9093", logger: false, ...admin });
  await expect(clock.run(anonymous.admin().listUsers())).rejects.toMatchObject({ error: "SASL_AUTHENTICATION_FAILED" });
  expect(await clock.run(known.admin().listUsers())).toMatchObject([{ name: "admin" }]);

  const dialler = { network: other.network, clock, processId: "other", tls: null };
  const { signal } = new AbortController();
  const joining = dialNode(dialler, { host: "node-1", port: 9095 }, 1, services.metadata, { "ottla-node-id": "2" }, signal);
  await expect(clock.run(joining)).rejects.toThrow("set node.security.protocol");
  await clock.run(Promise.all([anonymous.close(), known.close()]).then(() => node.close()));
});

test("a node that requires a password says how to create the first user if the cluster has none", async () => {
  const [host] = machines();
  const warnings: string[] = [];
  const node = await host.clock.run(start(host, { ...addresses, listeners: "SASL_PLAINTEXT://node-1:9092" }, loggerInto(warnings)));
  expect(warnings.join()).toContain("sasl.initial.users=admin=PASSWORD");
  await host.clock.run(node.close());
});

test.each([
  [{ operation: "read", resourceType: "topic", resource: "orders" }, "read records"],
  [{ operation: "create", resourceType: "topic", resource: "orders", prefixed: true }, "create topics"],
  [{ operation: "alter", resourceType: "topic", resource: "orders" }, "add partitions"],
  [{ operation: "write", resourceType: "transactionalId", resource: "billing" }, "abort transactions"],
] as const)("a node with an authorizer warns that it is open only once anonymous clients have the ACL %j", async (acl, risk) => {
  const [host, other] = machines();
  const { clock } = host;
  const warnings: string[] = [];
  const config = { "authorizer.class.name": "acl", "super.users": "User:admin", "sasl.initial.users": "admin=pencil" };
  const node = await clock.run(start(host, { ...addresses, ...config }, loggerInto(warnings)));
  const ottla = new Ottla({ host: other, bootstrap: "node-1:9093", logger: false, ...admin });
  await clock.run(ottla.admin().createAcls([{ ...acl, principal: "User:ann" }]));
  expect(warnings.join()).not.toContain("whoever reaches it");
  await clock.run(ottla.admin().createAcls([{ ...acl, principal: "User:*" }]));
  expect(warnings.join()).toContain(
    `grpc.listeners opens node-1:9093 to the network WITHOUT ENCRYPTION OR AUTHENTICATION: whoever reaches it can ${risk}`,
  );
  await clock.run(ottla.close().then(() => node.close()));
});
