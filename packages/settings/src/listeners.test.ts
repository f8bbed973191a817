import { expect, test } from "vitest";
import { loadNodeConfig } from "./load.ts";

const load = (flags: Readonly<Record<string, string>>) => loadNodeConfig({ flags });

test.each([
  ["PLAINTEXT://localhost:9092", [{ name: "PLAINTEXT", host: "localhost", port: 9092 }]],
  ["localhost:0", [{ name: "PLAINTEXT", host: "localhost", port: 0 }]],
  ["plaintext://:9092", [{ name: "PLAINTEXT", host: "0.0.0.0", port: 9092 }]],
  [
    "PLAINTEXT://[::1]:1, SSL_FREE://h:65535",
    [
      { name: "PLAINTEXT", host: "::1", port: 1 },
      { name: "SSL_FREE", host: "h", port: 65_535 },
    ],
  ],
])("listeners=%s is read", (text, expected) => {
  const map = "PLAINTEXT:PLAINTEXT,SSL_FREE:plaintext";
  expect(load({ listeners: text, "listener.security.protocol.map": map }).config.listeners).toEqual(expected);
});

test.each([
  [{ listeners: "SSL://localhost:9092" }, "makes the listener SSL use SSL, which requires a certificate; set ssl.keystore.location"],
  [{ listeners: "SASL_PLAINTEXT://h:1", "sasl.enabled.mechanisms": "GSSAPI" }, "no client could authenticate at listener SASL_PLAINTEXT"],
  [{ listeners: "SASL_PLAINTEXT://h:1", "sasl.enabled.mechanisms": "OAUTHBEARER" }, "needs sasl.oauthbearer.jwks.endpoint.url"],
  [{ "sasl.oauthbearer.jwks.endpoint.url": "keys.json" }, "must be a URL that begins with https:// or file:///"],
  [
    { listeners: "INSIDE://localhost:9092" },
    "listener.security.protocol.map has no protocol for it; add INSIDE:SSL or INSIDE:PLAINTEXT there",
  ],
  [{ listeners: "localhost:1,localhost:2" }, "has the listener name PLAINTEXT twice"],
  [{ listeners: "PLAINTEXT://h:1,SSL://h:1" }, "has the address h:1 twice"],
  [{ listeners: "localhost:65536" }, "a port is a number from 0 to 65535"],
  [{ listeners: "localhost" }, "write host:port"],
  [{ listeners: "" }, "must be NAME://host:port"],
  [{ listeners: "CONTROLLER://localhost:9093" }, "must be NAME://host:port"],
  [{ "advertised.listeners": "localhost:0" }, "a port is a number from 1 to 65535"],
  [{ "advertised.listeners": ":9092" }, "specify the host that clients connect to"],
  [{ "advertised.listeners": "0.0.0.0:9092" }, "names 0.0.0.0, which no client can connect to"],
  [{ "advertised.listeners": "OTHER://h:9092" }, "has OTHER, which is not defined in listeners (PLAINTEXT)"],
  [{ "listener.security.protocol.map": "INSIDE:TLS" }, "the protocols are PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL"],
  [{ "listener.security.protocol.map": "INSIDE" }, 'has the entry "INSIDE"'],
  [{ "listener.security.protocol.map": "A:PLAINTEXT,A:SSL" }, "names A twice"],
  [{ "socket.request.max.bytes": "1023" }, "a whole number from 1024"],
])("%o is refused", (flags, reason) => {
  expect(() => load(flags as Record<string, string>)).toThrow(reason);
});

test("the default listener is port 9092 on loopback, or a free port if there is another node on the machine", () => {
  expect(load({}).config.listeners).toEqual([{ name: "PLAINTEXT", host: "127.0.0.1", port: 9092 }]);
  expect(load({ "grpc.listeners": "0.0.0.0:9093" }).config.listeners).toEqual([{ name: "PLAINTEXT", host: "127.0.0.1", port: 9092 }]);
  expect(load({ "grpc.listeners": "127.0.0.1:0" }).config.listeners).toEqual([{ name: "PLAINTEXT", host: "127.0.0.1", port: 0 }]);
});

test("a listener that other machines can reach causes a warning", () => {
  expect(load({ listeners: "PLAINTEXT://:9092" }).warnings.join()).toContain(
    "listeners opens 0.0.0.0:9092 to the network WITHOUT ENCRYPTION OR AUTHENTICATION",
  );
  expect(load({}).warnings).toEqual([]);
});

test("a listener that authenticates without encryption causes a warning of its own", () => {
  const warnings = load({ listeners: "SASL_PLAINTEXT://:9092" }).warnings.join();
  expect(warnings).toContain("WITHOUT ENCRYPTION: the requests, with their records, passwords and tokens, can be read in transit");
  expect(warnings).not.toContain("OR AUTHENTICATION");
  expect(load({ "sasl.enabled.mechanisms": "GSSAPI,PLAIN" }).warnings.join()).toContain("GSSAPI is not supported");
});

test("the environment variables of a Kafka container configure the listeners", () => {
  const { config, warnings } = loadNodeConfig({
    env: {
      KAFKA_LISTENERS: "INTERNAL://0.0.0.0:19092,EXTERNAL://0.0.0.0:9092,CONTROLLER://0.0.0.0:29093",
      KAFKA_ADVERTISED_LISTENERS: "INTERNAL://kafka-1:19092,EXTERNAL://localhost:9092",
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT",
      KAFKA_INTER_BROKER_LISTENER_NAME: "INTERNAL",
      KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_LISTENER_NAME_EXTERNAL_PLAIN_SASL_JAAS_CONFIG: 'PlainLoginModule required user_alice="secret";',
    },
  });
  expect(config.listeners.map(({ name, port }) => [name, port])).toEqual([
    ["INTERNAL", 19_092],
    ["EXTERNAL", 9092],
  ]);
  expect(config.advertisedListeners).toEqual([
    { name: "INTERNAL", host: "kafka-1", port: 19_092 },
    { name: "EXTERNAL", host: "localhost", port: 9092 },
  ]);
  const messages = warnings.join("\n");
  expect(messages).toContain("the entry CONTROLLER://0.0.0.0:29093 is ignored: controllers are reached through node.listeners");
  expect(messages).toMatch(/inter\.broker\.listener\.name .* has no effect here: brokers reach each other through node\.listeners/);
  expect(messages).toMatch(/controller\.listener\.names .* has no effect here: controllers are reached through node\.listeners/);
  expect(messages).toMatch(
    /external\.plain\.sasl\.jaas\.config .* has no effect here: users are stored in the cluster metadata; add them with: ottla user/,
  );
  expect(messages).not.toContain("secret");
});
