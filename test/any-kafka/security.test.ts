// TLS, SASL and quotas, on a broker of its own, because they need other listeners than the shared cluster has.
import { pbkdf2Sync, randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Ottla, type OttlaOptions } from "@ottla/client";
import { GrpcNetwork, nodeHost, silentLogger } from "@ottla/host";
import { kafka } from "@ottla/protocol";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { fetchKafka } from "../rigs/kafka/jars.ts";
import { KafkaProcess, SMALL_JVM } from "../rigs/kafka/kafka-process.ts";
import { freePorts } from "../rigs/ports.ts";
import { CertificateFiles } from "../security/secured-node.test.kit.ts";
import { version } from "./rig/cluster.ts";
import { runCommand } from "./rig/command-scenarios.ts";
import { NEWEST_KAFKA } from "./rig/servers.ts";

const LISTENERS = ["PLAINTEXT", "CONTROLLER", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] as const;
const SESSION_MS = 2_000;
const MODULES = "org.apache.kafka.common.security";
/** She has credentials for SCRAM-SHA-256 only, and a name and a password that need escaping and UTF-8. */
const ann = { user: "ann=a,b", password: "sécret" };
const bob = { user: "bob", password: "secret" };
/** Known to PLAIN only. */
const pat = { user: "pat", password: "plain-secret" };

let files: CertificateFiles;
let broker: KafkaProcess;
let ca: string;
let at: Record<(typeof LISTENERS)[number], string>;

beforeAll(async () => {
  files = await CertificateFiles.create();
  ca = files.authority.cert;
  const ports = await freePorts(LISTENERS.length);
  at = Object.fromEntries(LISTENERS.map((name, index) => [name, `127.0.0.1:${ports[index]}`])) as typeof at;
  const jaas = {
    plain: `${MODULES}.plain.PlainLoginModule required user_pat="${pat.password}";`,
    "scram-sha-256": `${MODULES}.scram.ScramLoginModule required;`,
    "scram-sha-512": `${MODULES}.scram.ScramLoginModule required;`,
    oauthbearer: `${MODULES}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";`,
  };
  const settings = {
    listeners: LISTENERS.map((name) => `${name}://${at[name]}`).join(),
    "listener.security.protocol.map": LISTENERS.map((name) => `${name}:${name === "CONTROLLER" ? "PLAINTEXT" : name}`).join(),
    "ssl.keystore.type": "PEM",
    "ssl.keystore.location": await files.ofNode(1),
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": files.trusted,
    "ssl.client.auth": "required",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
    "listener.name.sasl_plaintext.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
    ...Object.fromEntries(
      ["sasl_plaintext", "sasl_ssl"].flatMap((listener) =>
        Object.entries(jaas).map(([mechanism, line]) => [`listener.name.${listener}.${mechanism}.sasl.jaas.config`, line]),
      ),
    ),
    "connections.max.reauth.ms": String(SESSION_MS),
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
    "super.users": "User:ANONYMOUS",
    "num.network.threads": "1",
    "offsets.topic.num.partitions": "1",
    "log.cleaner.enable": "false",
  };
  const jars = fetchKafka(/^\d/.test(version) ? version : NEWEST_KAFKA);
  broker = await KafkaProcess.start(jars, join(files.directory, "kafka"), { fresh: true, jvm: SMALL_JVM, ports, settings });
  await using ottla = new Ottla({ bootstrap: at.PLAINTEXT, logger: false, requestTimeoutMs: 120_000 });
  await ottla.admin().createTopics(["greetings", "renewed", "throttled"].map((name) => ({ name, partitions: 1 })));
  await send(kafka.apis.alterUserScramCredentials, { deletions: [], upsertions: [credential(ann, "sha256"), credential(bob, "sha512")] });
  await send(kafka.apis.alterClientQuotas, {
    entries: [
      { entity: [{ entityType: "client-id", entityName: "greedy" }], ops: [{ key: "producer_byte_rate", value: 10_000, remove: false }] },
    ],
    validateOnly: false,
  });
  await vi.waitFor(() => greet({ bootstrap: at.SASL_SSL, tls: { ca }, ...bob }), { timeout: 60_000, interval: 200 });
});

afterAll(async () => {
  await broker.kill();
  await files[Symbol.asyncDispose]();
});

function credential({ user, password }: typeof ann, hash: "sha256" | "sha512") {
  const salt = randomBytes(16);
  const [mechanism, keyBytes] = hash === "sha256" ? [1, 32] : [2, 64];
  return { name: user, mechanism, iterations: 4096, salt, saltedPassword: pbkdf2Sync(password, salt, 4096, keyBytes, hash) };
}

async function send<Request>(api: kafka.Api<unknown, never, Request>, body: Request): Promise<void> {
  const network = new GrpcNetwork();
  const address = { host: "127.0.0.1", port: Number(at.PLAINTEXT.split(":")[1]) };
  const connection = await network.dialFramed(address, { maxFrameBytes: 65_536, signal: AbortSignal.timeout(60_000) });
  await connection.send(kafka.encodeRequest(api, 0, { correlationId: 1, clientId: "test" }, body));
  await connection.frames[Symbol.asyncIterator]().next();
  await network.close();
}

/** A token without a signature, which Kafka accepts unless it is given a validator. */
function tokenFor(seconds: number): string {
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  return `${part({ alg: "none" })}.${part({ sub: "tom", exp: Date.now() / 1000 + seconds })}.`;
}

async function greet(options: OttlaOptions): Promise<void> {
  await using ottla = new Ottla({ logger: false, ...options });
  await ottla.connect();
  await ottla.producer().send("greetings", { value: "hello" });
}

test("every way to authenticate works without naming the protocol or the mechanism", async () => {
  const { cert, key } = await files.authority.issue({ subject: "CN=alice" });
  await greet({ bootstrap: at.SSL, tls: { ca, cert, key } });
  await greet({ bootstrap: at.SASL_PLAINTEXT, ...ann });
  await greet({ bootstrap: at.SASL_PLAINTEXT, ...pat, saslMechanism: "PLAIN" });
  for (const login of [ann, bob, pat, { token: tokenFor(600), saslExtensions: { logicalCluster: "lkc-1" } }])
    await greet({ bootstrap: at.SASL_SSL, tls: { ca }, ...login });
});

test("the command logs in with a client.properties file, also through a context", async () => {
  const properties = join(files.directory, "client.properties");
  await writeFile(
    properties,
    `bootstrap.servers=${at.SASL_SSL}
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-256
sasl.jaas.config=${MODULES}.scram.ScramLoginModule required username="${ann.user}" password="${ann.password}";
ssl.truststore.type=PEM
ssl.truststore.location=${files.trusted}`,
  );
  const env = { XDG_CONFIG_HOME: files.directory, OTTLA_PASSWORD: pat.password };
  expect(await runCommand(["context", "add", "prod", "--command-config", properties], env)).toMatchObject({ code: 0 });
  for (const flags of [
    ["--command-config", properties],
    ["--context", "prod"],
    ["-b", at.SASL_PLAINTEXT, "--user", pat.user, "--sasl-mechanism", "plain"],
  ])
    expect(await runCommand(["topic", "list", ...flags], env)).toMatchObject({ code: 0, output: expect.stringContaining("greetings") });
});

test("each mistake has an error of its own, which is not retried", async () => {
  const secured = { bootstrap: at.SASL_SSL, tls: { ca } };
  const mistakes: [OttlaOptions, RegExp][] = [
    [{ bootstrap: at.CONTROLLER }, /is the listener of a Kafka controller/],
    [{ bootstrap: at.SSL }, /it accepts only encrypted connections/],
    [{ bootstrap: at.SSL, tls: { ca } }, /certificate/],
    [{ bootstrap: at.PLAINTEXT, tls: { ca } }, /it does not speak TLS/],
    [{ bootstrap: at.PLAINTEXT, ...bob }, /does not use SASL/],
    [secured, /requires authentication with .*SCRAM-SHA-512/],
    [{ ...secured, ...bob, password: "wrong" }, /refuses user "bob"/],
    [{ ...secured, token: tokenFor(-600) }, /refuses the token: .*invalid_token/],
    [{ bootstrap: at.SASL_PLAINTEXT, ...pat }, /refuses user "pat".* set saslMechanism: "PLAIN"/],
    [{ bootstrap: at.SASL_PLAINTEXT, ...bob, saslMechanism: "SCRAM-SHA-512" }, /does not offer the SASL mechanism SCRAM-SHA-512/],
  ];
  const outcomes = await Promise.all(mistakes.map(([options]) => greet(options).catch((error: unknown) => error)));
  const seen = outcomes.map((error) => (error instanceof Error && "retriable" in error ? [error.retriable, error.message] : error));
  expect(seen).toEqual(mistakes.map(([, text]) => [false, expect.stringMatching(text)]));
});

test("sessions are renewed under load, and no record is lost or sent twice", async () => {
  const logins = [bob, { token: () => tokenFor(600) }];
  const untilMs = performance.now() + 3 * SESSION_MS;
  const sent = await Promise.all(
    logins.map(async (login) => {
      const host = nodeHost();
      const dials = vi.spyOn(host.network, "dialFramed");
      await using ottla = new Ottla({ bootstrap: at.SASL_SSL, protocol: "kafka", tls: { ca }, host, ...login });
      const producer = ottla.producer({ idempotent: false });
      let count = 0;
      const sendSome = async (): Promise<void> => {
        await Promise.all(Array.from({ length: 5 }, () => producer.send("renewed", { value: String(count++) })));
        await new Promise((resolve) => setTimeout(resolve, 10));
      };
      await sendSome();
      dials.mockClear();
      while (performance.now() < untilMs) await sendSome();
      // At most the connection for metadata is new: none was closed by the broker.
      expect(dials.mock.calls.length).toBeLessThanOrEqual(1);
      return count;
    }),
  );
  await using ottla = new Ottla({ bootstrap: at.PLAINTEXT });
  const [end] = await ottla.admin().listOffsets([{ topic: "renewed", partition: 0, at: "latest" }]);
  expect(end?.offset).toBe(sent.reduce((sum, count) => sum + count));
});

test("a producer that exceeds its quota is slowed down, and says so", async () => {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_fields: object, message: string) => void warnings.push(message) };
  await using ottla = new Ottla({ bootstrap: at.PLAINTEXT, clientId: "greedy", logger });
  const producer = ottla.producer();
  await producer.send("throttled", { value: randomBytes(135_000) });
  expect(await producer.send("throttled", { value: "next" })).toMatchObject({ offset: 1 });
  expect(warnings).toEqual(["a broker throttles this client, which exceeds its quota"]);
});

test("a user without permissions on the cluster gets an error that says so, and the client keeps working", async () => {
  await using owner = new Ottla({ bootstrap: at.PLAINTEXT });
  expect((await owner.admin().listUsers()).map(({ name }) => name)).toEqual([ann.user, bob.user]);
  await owner
    .admin()
    .createAcls([{ principal: `User:${pat.user}`, operation: "all", resourceType: "cluster", resource: "kafka-cluster", deny: true }]);
  await using ottla = new Ottla({ bootstrap: at.SASL_PLAINTEXT, ...pat, saslMechanism: "PLAIN" });
  const admin = ottla.admin();
  const denied = { error: "CLUSTER_AUTHORIZATION_FAILED", message: expect.not.stringContaining("processor=") };
  await vi.waitFor(() => expect(admin.describeAcls()).rejects.toMatchObject(denied), { timeout: 60_000, interval: 200 });
  await expect(admin.listUsers()).rejects.toMatchObject(denied);
  expect(await admin.listTopics()).toContain("greetings");
});
