import { request } from "node:http";
import { join } from "node:path";
import { Ottla, type OttlaOptions } from "@ottla/client";
import { nodeHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { pb, services } from "@ottla/protocol";
import { expect, test } from "vitest";
import { CertificateFiles } from "./secured-node.test.kit.ts";

const ann = { user: "ann", password: "pencil" };
const basic = { authorization: `Basic ${Buffer.from("ann:pencil").toString("base64")}` };
const json = { "content-type": "application/json" };

/** A node with the users admin and ann, and the topic "payments" with the record "before". */
async function start() {
  const stack = new AsyncDisposableStack();
  const files = stack.use(await CertificateFiles.create());
  const config = {
    "data.dir": join(files.directory, "data"),
    listeners: "SASL_PLAINTEXT://127.0.0.1:0",
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "true",
    "grpc.security.protocol": "SASL_PLAINTEXT",
    "sasl.initial.users": "admin=secret,ann=pencil",
  };
  const node = stack.use(await Node.start({ config, logger: silentLogger }));
  const connect = (options: Partial<OttlaOptions>): Ottla =>
    stack.use(new Ottla({ bootstrap: options.protocol === "kafka" ? node.kafkaBootstrap : node.bootstrap, logger: false, ...options }));
  const admin = connect({ user: "admin", password: "secret" });
  const producer = admin.producer();
  const send = (value: string): Promise<unknown> => producer.send("payments", { value });
  await admin.admin().createTopic({ name: "payments", partitions: 1 });
  await send("before");
  const url = `http://127.0.0.1:${node.httpAddress?.port ?? 0}`;
  return { node, url, connect, admin: admin.admin(), send, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

type Rig = Awaited<ReturnType<typeof start>>;

/** Follows the topic as ann. */
type Follow = (rig: Rig) => AsyncGenerator<string>;

const withClient = (options: Partial<OttlaOptions>): Follow =>
  async function* ({ connect }) {
    for await (const { value } of connect({ ...ann, ...options }).consumer({ assign: ["payments"], offsetReset: "earliest" }))
      yield String(value);
  };

async function* followOverHttp(url: string, headers: Record<string, string>): AsyncGenerator<string> {
  const { body } = await fetch(`${url}/api/topics/payments/records?follow&from=beginning`, { headers });
  for await (const chunk of body ?? [])
    yield* (
      Buffer.from(chunk)
        .toString()
        .match(/before|after/g) ?? []
    );
}

const followers: Record<string, Follow> = {
  gRPC: withClient({}),
  "Kafka's PLAIN": withClient({ protocol: "kafka", saslMechanism: "PLAIN" }),
  "Kafka's SCRAM": withClient({ protocol: "kafka", saslMechanism: "SCRAM-SHA-512" }),
  HTTP: ({ url }) => followOverHttp(url, basic),
  async *"a session of the console"({ url }) {
    const { headers } = await fetch(`${url}/api/login`, { method: "POST", headers: json, body: JSON.stringify(ann) });
    yield* followOverHttp(url, { cookie: headers.get("set-cookie")?.split(";")[0] ?? "" });
  },
};

const revocations: Record<string, (rig: Rig) => Promise<void>> = {
  "the password is changed": ({ admin }) => admin.setPasswords([{ name: "ann", password: "crayon" }]),
  "the user is deleted": ({ admin }) => admin.deleteUsers(["ann"]),
};

/** @returns the record that a waiting follower gets after `change`, or "locked out" */
async function nextRecordAfter(follow: Follow, change: (rig: Rig) => Promise<void>): Promise<unknown> {
  await using rig = await start();
  await using records = follow(rig);
  expect((await records.next()).value).toBe("before");
  const next = records.next().then(
    ({ value }): unknown => value,
    () => "locked out",
  );
  await change(rig);
  // A request with a Basic header ends once its password has been checked again. This request waits for the same check.
  await (await fetch(`${rig.url}/api`, { headers: basic })).text();
  await rig.send("after");
  return await next;
}

for (const [name, follow] of Object.entries(followers)) {
  test.for(Object.entries(revocations))(`a consumer over ${name} gets no further record once %s`, async ([, revoke]) => {
    expect(await nextRecordAfter(follow, revoke)).toBe("locked out");
  });

  test(`a consumer over ${name} continues when the same password is set again`, async () => {
    expect(await nextRecordAfter(follow, ({ admin }) => admin.setPasswords([{ name: "ann", password: "pencil" }]))).toBe("after");
  });
}

// A session keeps no password with which it could log in again.
test.for(Object.entries(followers).filter(([name]) => !name.includes("session")))(
  "a consumer over %s continues when a Kafka tool sets the same password with a new salt",
  async ([, follow]) => {
    const setAgain = ({ connect }: Rig): Promise<void> =>
      connect({ user: "admin", password: "secret", protocol: "kafka" })
        .admin()
        .setPasswords([{ name: "ann", password: "pencil" }]);
    expect(await nextRecordAfter(follow, setAgain)).toBe("after");
  },
);

test("a read of the gRPC service Records ends when the password is changed", async () => {
  await using rig = await start();
  const { network } = nodeHost();
  await using _ = { [Symbol.asyncDispose]: () => network.close() };
  const options = { attributes: basic, maxFrameBytes: 1 << 20, signal: new AbortController().signal };
  const session = await network.dial({ host: "127.0.0.1", port: Number(rig.node.bootstrap[0]?.split(":")[1]) }, services.read, options);
  await session.send([pb.ReadRequest.encode(pb.ReadRequest.create({ topic: "payments", follow: true }))]);
  const frames = session.frames[Symbol.asyncIterator]();
  await frames.next();
  await rig.admin.setPasswords([{ name: "ann", password: "crayon" }]);
  expect(await session.closed).toMatchObject({ code: "SASL_AUTHENTICATION_FAILED" });
});

test.for([
  ["/api/admin/setPasswords", '[[{"name":"ann","password":"pencil"}]]'],
  ["/registry/subjects/payments-value/versions", '{"schema":"\\"string\\""}'],
])("a request to %s that holds back its body until the password is changed is rejected", async ([path, body]) => {
  await using rig = await start();
  const held = request(`${rig.url}${path}`, { method: "POST", headers: { ...basic, ...json } });
  const status = new Promise((resolve, reject) =>
    held.on("response", (response) => resolve(response.resume().statusCode)).on("error", reject),
  );
  await new Promise((resolve) => held.write(" ", resolve));
  // This later request shares the check of the password with the held request, or follows it.
  await (await fetch(`${rig.url}/registry/subjects`, { headers: basic })).text();
  await (await fetch(`${rig.url}/api`, { headers: basic })).text();
  await rig.admin.setPasswords([{ name: "ann", password: "crayon" }]);
  expect(await status).toBe(401);
  held.end(body);
});

test("users who change their own password are told that it worked", async () => {
  await using rig = await start();
  const body = JSON.stringify([[{ name: "ann", password: "crayon" }]]);
  expect((await fetch(`${rig.url}/api/admin/setPasswords`, { method: "POST", headers: { ...basic, ...json }, body })).status).toBe(200);
  const changes = [1, 2].map((mechanism) => ({ user: "ann", mechanism, remove: true }));
  const headers = { ...json, authorization: `Basic ${Buffer.from("ann:crayon").toString("base64")}` };
  expect((await fetch(`${rig.url}/api/alterUsers`, { method: "POST", headers, body: JSON.stringify({ changes }) })).status).toBe(200);
  await rig.admin.setPasswords([{ name: "admin", password: "another secret" }]);
  await expect(rig.admin.listUsers()).rejects.toMatchObject({ error: "SASL_AUTHENTICATION_FAILED" });
});
