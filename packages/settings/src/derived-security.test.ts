import { expect, test } from "vitest";
import { httpApiRequiresAuthentication } from "./http-api.ts";
import { loadNodeConfig } from "./load.ts";
import { configOfListener } from "./per-listener.ts";

const load = (flags: Record<string, string>) => loadNodeConfig({ flags });
const tls = { "ssl.keystore.location": "/node.pem", "ssl.truststore.location": "/ca.pem" };

test.each([
  [{ listeners: "SASL_PLAINTEXT://:9092" }, "SASL_PLAINTEXT"],
  [{ listeners: "PLAINTEXT://:9092,SASL_SSL://:9192", ...tls }, "SASL_SSL"],
  [{ listeners: "SASL_PLAINTEXT://127.0.0.1:9092,SASL_SSL://:9192", ...tls }, "SASL_SSL"],
  [{ listeners: "SSL://:9092", "ssl.client.auth": "required", ...tls }, "SSL"],
  [{ listeners: "SSL://:9092", "ssl.client.auth": "required", "listener.name.grpc.ssl.client.auth": "none", ...tls }, "SASL_SSL"],
  [{ "http.security.protocol": "SASL_PLAINTEXT" }, "SASL_PLAINTEXT"],
])("with %j, gRPC and the HTTP API require a login too", (flags, protocol) => {
  const { config } = load(flags);
  expect([config.grpcSecurityProtocol, httpApiRequiresAuthentication(config)]).toEqual([protocol, true]);
});

test("if gRPC requires a login, so does the Kafka listener, unless its protocol is set explicitly", () => {
  const protocolWith = (flags: Record<string, string>) =>
    load({ "grpc.security.protocol": "SASL_PLAINTEXT", ...flags }).config.listenerSecurityProtocolMap.get("PLAINTEXT");
  expect([protocolWith({}), protocolWith({ listeners: "0.0.0.0:9092" })]).toEqual(["SASL_PLAINTEXT", "SASL_PLAINTEXT"]);
  expect(protocolWith({ listeners: "PLAINTEXT://0.0.0.0:9092" })).toBe("PLAINTEXT");
  expect(protocolWith({ "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT" })).toBe("PLAINTEXT");
});

test("gRPC gets the certificate settings of the listener whose login it requires", () => {
  const { config } = load({
    listeners: "SSL://:9092",
    "listener.name.ssl.ssl.client.auth": "required",
    "listener.name.ssl.ssl.keystore.location": "/own.pem",
    "listener.name.ssl.ssl.truststore.location": "/ca.pem",
  });
  expect(configOfListener(config, "grpc")).toMatchObject({ sslClientAuth: "required", sslKeystoreLocation: "/own.pem" });
});

test("a listener stays open if its protocol is set to PLAINTEXT", () => {
  const secured = { listeners: "SASL_PLAINTEXT://:9092", "grpc.security.protocol": "PLAINTEXT" };
  expect(load(secured).config.grpcSecurityProtocol).toBe("PLAINTEXT");
  expect(httpApiRequiresAuthentication(load(secured).config)).toBe(true);
  expect(httpApiRequiresAuthentication(load({ ...secured, "http.security.protocol": "PLAINTEXT" }).config)).toBe(false);
});

test.each([
  { "controller.quorum.voters": "1@a:9095,2@b:9095,3@c:9095" },
  { "controller.quorum.bootstrap.servers": "b:9095" },
  { "node.listeners": "0.0.0.0:9095" },
])("a node with a login and %j does not start until node.security.protocol is set", (cluster) => {
  const flags = { listeners: "SASL_PLAINTEXT://:9092", ...cluster };
  expect(() => load(flags)).toThrow(/node\.security\.protocol.*the listener SASL_PLAINTEXT requires a login.*ottla cert/);
  expect(load({ ...flags, "node.security.protocol": "PLAINTEXT" }).config.nodeSecurityProtocol).toBe("PLAINTEXT");
});

test("only a listener at which anonymous clients can reach records is reported as open", () => {
  const warnings = (flags: Record<string, string>): string => load({ ...tls, ...flags }).warnings.join();
  const grpc = { "grpc.listeners": ":9093", "grpc.security.protocol": "SSL" };
  expect(warnings({ ...grpc, "authorizer.class.name": "acl" })).toBe("");
  expect(warnings({ ...grpc, "process.roles": "controller" })).toBe("");
  expect(warnings({ "http.listeners": ":9094" })).toBe("");
  expect(warnings({ "http.listeners": ":9094", "http.api.enable": "true" })).toContain("can read and write all records");
});

test.each([
  [{}, /expected\.issuer.*\n.*expected\.audience/],
  [{ "sasl.oauthbearer.expected.issuer": "https://login.example", "sasl.oauthbearer.expected.audience": " , " }, /expected\.audience/],
  [{ "sasl.oauthbearer.expected.audience": "ottla" }, /expected\.issuer/],
])("a node with a JWKS URL and only %j does not start, because it needs an issuer and an audience", (flags, missing) => {
  expect(() => load({ "sasl.oauthbearer.jwks.endpoint.url": "https://login.example/keys", ...flags })).toThrow(missing);
});

test("a scope can take the place of the audience, which the tokens of some providers lack", () => {
  const expected = { "sasl.oauthbearer.expected.issuer": "https://login.example", "sasl.oauthbearer.expected.scope": "ottla/use" };
  expect(() => load({ "sasl.oauthbearer.jwks.endpoint.url": "https://login.example/keys", ...expected })).not.toThrow();
});
