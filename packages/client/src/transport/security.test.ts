import { silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import type { OttlaOptions } from "../ottla-options.ts";
import { Ottla } from "../ottla.ts";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";

const certificate = "-----BEGIN CERTIFICATE-----\n…\n-----END CERTIFICATE-----\n";
const key = "-----BEGIN PRIVATE KEY-----\n…\n-----END PRIVATE KEY-----\n";

/** The authorization that each session of the client sent. */
async function sent(options: Partial<OttlaOptions>): Promise<(string | undefined)[]> {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  await cluster.run(cluster.client(options).producer().send("t", { value: "x" }));
  return cluster.brokers.get(1)!.accepted.map(({ attributes }) => attributes["authorization"]);
}

test("each session sends the client's credentials", async () => {
  expect(new Set(await sent({ user: "jürgen", password: "a:b" }))).toEqual(
    new Set([`Basic ${Buffer.from("jürgen:a:b").toString("base64")}`]),
  );
  expect(new Set(await sent({ token: "abc.def" }))).toEqual(new Set(["Bearer abc.def"]));
  expect(new Set(await sent({}))).toEqual(new Set([undefined]));
});

test("a function gives each session a new token", async () => {
  let calls = 0;
  const tokens = await sent({ token: async () => `token-${++calls}` });
  expect(tokens.length).toBeGreaterThan(1);
  expect(new Set(tokens).size).toBe(tokens.length);
});

test.each<[object, string]>([
  [{ user: "a" }, 'The option password is missing for user "a"'],
  [{ password: "secret" }, "Cannot use user: undefined: it must be the name of a user"],
  [{ user: "a:secret", password: "secret" }, 'Cannot use user: "a:[hidden]": it must be the name of a user, without a colon'],
  [{ user: "a", password: "secret", token: "secret" }, "Cannot use token together with user and password"],
  [{ token: "secret\n" }, "Cannot use token: it must be one line of visible ASCII characters"],
  [{ tls: "yes" }, 'Cannot use tls: "yes": it must be true, or an object such as { ca: readFileSync("ca.pem") }'],
  [{ tls: { CA: certificate } }, "Cannot use tls option CA: there is no such option; did you mean ca?"],
  [{ tls: { ca: "./ca.pem" } }, 'Cannot use tls.ca: it contains no "CERTIFICATE" in PEM; give the content of the file, not its path'],
  [
    { tls: { cert: key, key: certificate } },
    'Cannot use tls.cert: it contains no "CERTIFICATE" in PEM; it contains a "PRIVATE KEY", so perhaps two files',
  ],
  [{ tls: { ca: Uint8Array.of(0x30, 0x82, 1, 0x31) } }, "it looks like DER; convert it with: openssl x509 -inform DER"],
  [{ tls: { crl: certificate } }, 'Cannot use tls.crl: it contains no "X509 CRL" in PEM; it contains a "CERTIFICATE"'],
  [{ tls: { cert: certificate } }, "Cannot use tls.cert without its private key: give it as tls.key"],
  [{ tls: { key } }, "Cannot use tls.key without tls.cert"],
  [{ tls: { passphrase: "secret" } }, "Cannot use tls.passphrase without tls.cert and tls.key"],
])("%j is refused, without telling secrets", (options, message) => {
  const make = (): Ottla => new Ottla({ bootstrap: "localhost:9093", ...options });
  expect(make).toThrow(message);
  expect(make).not.toThrow("secret");
});

test("sending a password unencrypted to another machine logs a warning", async () => {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) };
  const [user, password] = ["alice", "secret"];
  for (const options of [{ bootstrap: "127.0.0.1:9093" }, { bootstrap: "a.example", tls: true }, { bootstrap: "a.example" }])
    await new Ottla({ ...options, user, password, logger }).close();
  expect(warnings).toEqual([
    "the credentials of this client are sent unencrypted, so anyone on the network path can read them: use the option tls",
  ]);
});

const refusal = { code: "SASL_AUTHENTICATION_FAILED", message: "the password is wrong" };
const [user, password] = ["alice", "old"];

/** From now on no broker lets clients in. */
function refuse(cluster: FakeCluster): void {
  for (const broker of cluster.brokers.values()) {
    broker.refusal = refusal;
    broker.breakStreams();
  }
}

test("a wrong password is an error at once, not after the timeout", async () => {
  await using cluster = await FakeCluster.start({ brokers: 2 });
  refuse(cluster);
  const client = cluster.client({ bootstrap: ["broker1:9093", "broker2:9093"], user, password });
  await expect(cluster.run(client.connect(), 1_000)).rejects.toMatchObject({
    error: "SASL_AUTHENTICATION_FAILED",
    message: expect.stringContaining('broker1:9093 refuses user "alice": the password is wrong'),
  });
});

test("running producers and consumers fail once every broker rejects their credentials", async () => {
  await using cluster = await FakeCluster.start({ brokers: 2 });
  cluster.addTopic("t");
  const client = cluster.client({ user, password, logger: silentLogger });
  const producer = client.producer();
  await cluster.run(producer.send("t", { value: "x" }));
  const offsetReset = "earliest";
  const consumers = [client.consumer({ assign: ["t"], offsetReset }), client.consumer({ topics: ["t"], group: "g", offsetReset })];
  const readers = consumers.map((consumer) => consumer[Symbol.asyncIterator]());
  for (const reader of readers) await cluster.run(reader.next());
  refuse(cluster);
  const next = readers.map((reader) => reader.next());
  const outcomes = await cluster.run(Promise.allSettled([producer.send("t", { value: "y" }), ...next]), 10_000);
  expect(outcomes).toMatchObject(outcomes.map(() => ({ status: "rejected", reason: { error: "SASL_AUTHENTICATION_FAILED" } })));
});

test("the client connects if one broker rejects its credentials but another accepts them", async () => {
  await using cluster = await FakeCluster.start({ brokers: 2 });
  cluster.addTopic("t");
  const client = cluster.client({ bootstrap: ["broker1:9093", "broker2:9093"], user, password });
  cluster.brokers.get(1)!.refusal = refusal;
  await cluster.run(client.connect(), 1_000);
});
