// These tests bring their own brokers, also if ANY_KAFKA is set.
import tls from "node:tls";
import { type Cluster, startCluster } from "@ottla/test";
import type { ISocketFactory, KafkaConfig, Mechanism, Producer, SASLOptions } from "kafkajs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { libraries } from "./both.ts";
import { saslBroker, withLength } from "./loopback-servers.ts";
import { failureOf, FEW_RETRIES, sendValue } from "./producing.ts";

let cluster: Cluster;
beforeAll(async () => {
  cluster = await startCluster({ topics: ["orders", "prices", "secret"], users: { ann: { write: ["orders"], read: ["prices"] } } });
});
afterAll(() => cluster.close());

function login(sasl = {}): KafkaConfig {
  const { user: username, password, ca } = cluster.login("ann");
  return { brokers: cluster.kafkaBootstrap, ssl: { ca: [ca] }, sasl: { mechanism: "plain", username, password, ...sasl } };
}

/** Shaped like the providers for MSK: one signed message, and a response in JSON. */
function iam(onResponse: (response: unknown) => void): Mechanism {
  return {
    mechanism: "aws_msk_iam",
    authenticationProvider: ({ host, saslAuthenticate }) => ({
      async authenticate() {
        const request = { encode: () => withLength(Buffer.from(`\xff\0${host}`, "latin1")) };
        const response = {
          decode: (raw: Buffer) => raw.subarray(4, 4 + raw.readInt32BE()),
          parse: (bytes: Buffer) => JSON.parse(bytes.toString()),
        };
        onResponse(await saslAuthenticate({ request, response }));
      },
    }),
  };
}

describe.concurrent.each(Object.entries(libraries))("%s", (name, { Kafka }) => {
  async function withProducer(config: KafkaConfig, use = (producer: Producer): unknown => sendValue(producer, "orders")): Promise<unknown> {
    const producer = new Kafka({ logLevel: 0, connectionTimeout: 60_000, authenticationTimeout: 60_000, ...config }).producer();
    try {
      await producer.connect();
      return await use(producer);
    } finally {
      await producer.disconnect();
    }
  }

  test.each(["plain", "scram-sha-256", "SCRAM-SHA-512"])(
    "%s works over TLS, but not with a wrong or missing password",
    async (mechanism) => {
      expect(await withProducer(login({ mechanism }))).toMatchObject([{ topicName: "orders" }]);
      for (const password of ["wrong", undefined])
        await expect(withProducer(login({ mechanism, password }))).rejects.toMatchObject({ name: "KafkaJSSASLAuthenticationError" });
    },
  );

  test("the certificate is checked as ssl says", async () => {
    expect(await withProducer({ ...login(), ssl: { rejectUnauthorized: false } })).toHaveLength(1);
    for (const ssl of [true, { ca: cluster.login("ann").ca, servername: "other.invalid" }]) {
      const error = await failureOf(withProducer({ ...login(), ssl, retry: FEW_RETRIES }));
      expect([error.name, error.message]).toEqual(["KafkaJSNumberOfRetriesExceeded", expect.stringContaining("certificate")]);
    }
  });

  test("socketFactory gets ssl", async () => {
    const config: KafkaConfig = {
      ...login(),
      socketFactory: ({ host, port, ssl, onConnect }) => tls.connect({ host, port, ...ssl }, onConnect),
    };
    expect(await withProducer(config)).toHaveLength(1);
  });

  test.each(["prices", "secret"])("the forbidden topic %s does not block other topics", async (topic) => {
    await withProducer(login(), async (producer) => {
      const error = await failureOf(sendValue(producer, topic));
      expect(error.cause ?? error).toMatchObject({ type: "TOPIC_AUTHORIZATION_FAILED", code: 29, retriable: false });
      expect(await sendValue(producer, "orders")).toHaveLength(1);
    });
  });

  test("a request without a response emits REQUEST_TIMEOUT, and is retried", async () => {
    const sockets: tls.TLSSocket[] = [];
    const socketFactory: ISocketFactory = ({ host, port, ssl, onConnect }) => {
      const socket = tls.connect({ host, port, ...ssl }, onConnect);
      sockets.push(socket);
      return socket;
    };
    const timedOut: string[] = [];
    await cluster.answer("Produce", "never", { clientId: `slow-${name}` });
    await withProducer(
      { ...login(), socketFactory, clientId: `slow-${name}`, requestTimeout: 2_000, retry: { retries: 10 } },
      (producer) => {
        producer.on(producer.events.REQUEST_TIMEOUT, ({ payload }) => {
          timedOut.push(payload.apiName);
          // kafkajs would retry on the connection that hangs.
          if (name === "kafkajs") for (const socket of sockets) socket.destroy(new Error("ETIMEDOUT"));
        });
        return sendValue(producer, "orders");
      },
    );
    expect(timedOut).toContain("Produce");
  });

  test.for<[SASLOptions | Mechanism, string]>([
    [
      { mechanism: "oauthbearer", oauthBearerProvider: async () => ({ value: "abc", extensions: { pool: "p-1" } }) },
      "n,,\x01auth=Bearer abc\x01pool=p-1\x01\x01",
    ],
    [{ mechanism: "aws", authorizationIdentity: "a", accessKeyId: "b", secretAccessKey: "c" }, "a\0b\0c\0"],
    [iam((response) => expect(response).toEqual({ version: "1" })), "\xff\x00127.0.0.1"],
  ])("mechanism %# sends its message, and again on the same connection when the session expires", async ([sasl, expected], context) => {
    const messages: string[] = [];
    const sockets = new Set<object>();
    const answer = (message: Buffer, socket: object): Buffer => {
      messages.push(message.toString("latin1"));
      sockets.add(socket);
      return Buffer.from(sasl.mechanism === "aws_msk_iam" ? '{"version":"1"}' : "");
    };
    using broker = await saslBroker(sasl.mechanism.toUpperCase(), answer, 500);
    await withProducer({ brokers: [broker.address], sasl, reauthenticationThreshold: 100 }, (producer) =>
      context.expect.poll(() => failureOf(sendValue(producer, "t")).then(() => messages.length > sockets.size)).toBe(true),
    );
    expect(new Set(messages)).toEqual(new Set([expected]));
  });

  test("a custom mechanism that the broker rejects is not retried", async () => {
    using broker = await saslBroker("AWS_MSK_IAM", () => null);
    const config = { brokers: [broker.address], sasl: iam(() => {}), retry: { retries: 100 } };
    await expect(withProducer(config)).rejects.toMatchObject({ retriable: false });
  });
});
