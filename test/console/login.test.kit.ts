import { type Acl, Ottla } from "@ottla/client";
import type { Page } from "playwright-core";
import { ShownNode } from "./browsing.test.kit.ts";

const users = { "sasl.initial.users": "admin=secret,ann=pencil" };
const acls = { "authorizer.class.name": "acl", "super.users": "User:admin" };

/** The ways to secure a node. */
export const securings = {
  "a login and ACLs": { ...users, ...acls, "grpc.security.protocol": "SASL_PLAINTEXT" },
  "a login without ACLs": { ...users, "grpc.security.protocol": "SASL_PLAINTEXT" },
  "ACLs on a listener that admits ANONYMOUS": { ...users, ...acls, "grpc.security.protocol": "PLAINTEXT" },
} as const;

export interface SecuredNode extends AsyncDisposable {
  readonly url: string;
  readonly bootstrap: string;
  readonly kafkaBootstrap: string;
  readonly asAdmin: Ottla;
}

/** Starts a node with the topics orders and salaries, which the groups billing and payroll read. Ann may use orders and billing. */
export async function startSecured(settings: Readonly<Record<string, string>>, moreAcls: readonly Acl[] = []): Promise<SecuredNode> {
  await using resources = new AsyncDisposableStack();
  const { url, node } = resources.use(await ShownNode.start(settings));
  const asAdmin = resources.use(new Ottla({ bootstrap: node.bootstrap, user: "admin", password: "secret" }));
  const producer = resources.use(asAdmin.producer());
  for (const [topic, group] of Object.entries({ orders: "billing", salaries: "payroll" })) {
    await asAdmin.admin().createTopic({ name: topic, partitions: 2 });
    await producer.send(topic, { value: `one of the ${topic}` });
    await using consumer = asAdmin.consumer({ group, topics: [topic], until: "end" });
    await Array.fromAsync(consumer);
  }
  if ("authorizer.class.name" in settings)
    await asAdmin
      .admin()
      .createAcls([
        { principal: "User:ann", operation: "all", resourceType: "topic", resource: "orders", prefixed: true },
        { principal: "User:ann", operation: "read", resourceType: "group", resource: "billing" },
        ...moreAcls,
      ]);
  const owned = resources.move();
  return {
    url,
    bootstrap: node.bootstrap.join(),
    kafkaBootstrap: node.kafkaBootstrap.join(),
    asAdmin,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

export async function logIn(page: Page, user: string, password: string): Promise<void> {
  const form = page.getByRole("form", { name: "Log in" });
  await form.getByLabel("User").fill(user);
  await form.getByLabel("Password").fill(password);
  await form.getByRole("button", { name: "Log in" }).click();
}
