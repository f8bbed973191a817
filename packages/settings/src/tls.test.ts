import { expect, test } from "vitest";
import { openSslCiphers } from "./cipher-suites.ts";
import { loadNodeConfig } from "./load.ts";
import { clientAuthOf, configOfListener } from "./per-listener.ts";

function settings(...lines: string[]): ReturnType<typeof loadNodeConfig> {
  return loadNodeConfig({ file: { path: "server.properties", text: lines.join("\n") } });
}

const own = ["ssl.keystore.location=/node.pem"];
const both = [...own, "ssl.truststore.location=/ca.pem"];

test("a setting for one listener replaces that of the node there", () => {
  const { config } = settings(
    "ssl.keystore.location=/node.pem",
    "ssl.client.auth=required",
    "listener.name.external.ssl.keystore.location=/external.pem",
    "listener.name.with.dots.ssl.client.auth=none",
  );
  expect(configOfListener(config, "EXTERNAL")).toMatchObject({ sslKeystoreLocation: "/external.pem", sslClientAuth: "required" });
  expect(configOfListener(config, "with.dots").sslClientAuth).toBe("none");
  expect(configOfListener(config, "grpc").sslKeystoreLocation).toBe("/node.pem");
});

test("the environment names listeners too", () => {
  const { config } = loadNodeConfig({ env: { OTTLA_LISTENER_NAME_EXTERNAL_SSL_CLIENT_AUTH: "required" } });
  expect(configOfListener(config, "external").sslClientAuth).toBe("required");
});

test("a variable of the environment names a listener with an underscore too, as Kafka's images write it", () => {
  const flags = { listeners: "SASL_SSL://127.0.0.1:0", "ssl.keystore.location": "/node.pem", "ssl.truststore.location": "/ca.pem" };
  for (const variable of ["OTTLA_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH", "KAFKA_LISTENER_NAME_SASL__SSL_SSL_CLIENT_AUTH"]) {
    const { config, entries, warnings } = loadNodeConfig({ flags, env: { [variable]: "required" } });
    expect(clientAuthOf(config, "SASL_SSL")).toBe("required");
    expect(entries.get("listener.name.sasl_ssl.ssl.client.auth")?.value).toBe("required");
    expect(warnings).toEqual([]);
    const flag = { "listener.name.sasl_ssl.ssl.client.auth": "none" };
    expect(clientAuthOf(loadNodeConfig({ flags: { ...flags, ...flag }, env: { [variable]: "required" } }).config, "SASL_SSL")).toBe("none");
  }
});

test("clients with a password are asked for a certificate only by a setting of their listener, as in Kafka", () => {
  const lines = ["listeners=SASL_SSL://127.0.0.1:9092,SSL://127.0.0.1:9192", ...both, "ssl.client.auth=required"];
  const { config, warnings } = settings(...lines);
  expect(clientAuthOf(config, "SASL_SSL")).toBe("none");
  expect(clientAuthOf(config, "SSL")).toBe("required");
  expect(warnings.join()).toContain("to ask them for certificates too, set listener.name.sasl_ssl.ssl.client.auth");
  const own = settings(...lines, "listener.name.sasl_ssl.ssl.client.auth=required");
  expect(clientAuthOf(own.config, "SASL_SSL")).toBe("required");
  expect(own.warnings).toEqual([]);
});

test("a setting for a listener that does not exist is worth a warning", () => {
  expect(settings("listener.name.extrenal.ssl.client.auth=required").warnings).toEqual([
    "listener.name.extrenal.… has no effect, because no listener has this name; the listeners are plaintext, grpc, http, node",
  ]);
});

test.each([
  ["ssl.keystore.type=JKS", "keytool -importkeystore -srckeystore FILE -destkeystore FILE.p12 -deststoretype PKCS12"],
  ["ssl.truststore.type=PKCS12", "openssl pkcs12 -in FILE -nokeys -out ca.pem"],
  ["ssl.enabled.protocols=TLSv1.1,TLSv1.2", "older versions are not safe"],
  ["ssl.cipher.suites=TLS_RSA_WITH_AES_128_CBC_SHA", "has TLS_RSA_WITH_AES_128_CBC_SHA; must be some of TLS_AES_256_GCM_SHA384"],
  ["ssl.principal.mapping.rules=RULE:^CN=(.*)$", "which is not DEFAULT or RULE:pattern/replacement/"],
  ["listener.name.external.ssl.client.auth=maybe", "must be one of none, requested, required"],
])("%s is rejected, and the error says how to fix it", (line, text) => {
  expect(() => settings(line)).toThrow(text);
});

test("cipher suites have Kafka's names", () => {
  const { config } = settings("ssl.cipher.suites=TLS_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384");
  expect(openSslCiphers(config.sslCipherSuites)).toBe("TLS_AES_128_GCM_SHA256:ECDHE-RSA-AES256-GCM-SHA384");
});

test("rules for principals are shown as they were written", () => {
  const rules = "RULE:^CN=(.*?),OU=a\\/b.*$/$1/L,RULE:^(.*)@x$/$1-x/,DEFAULT";
  expect(settings(`ssl.principal.mapping.rules=${rules.replaceAll("\\", "\\\\")}`).entries.get("ssl.principal.mapping.rules")?.value).toBe(
    rules,
  );
});

test.each([
  [["grpc.security.protocol=SSL"], "makes the listener grpc use SSL, which requires a certificate; set ssl.keystore.location"],
  [["http.security.protocol=SSL", "listener.name.http.ssl.client.auth=none"], "set listener.name.http.ssl.keystore.location"],
  [[...own, "node.security.protocol=SSL"], "which requires the certificate of their CA; set ssl.truststore.location"],
  [[...own, "grpc.security.protocol=SSL", "ssl.client.auth=requested"], "which requires the certificate of their CA"],
])("%j is refused with what is missing", (lines, text) => {
  expect(() => settings(...lines)).toThrow(text);
});

test("a warning says what a listener that is open to the network lacks", () => {
  const warnings = (...lines: string[]): string =>
    settings("node.listeners=127.0.0.1:9095", "grpc.listeners=:9093", ...both, ...lines).warnings.join();
  expect(warnings()).toContain("grpc.listeners opens 0.0.0.0:9093 to the network WITHOUT ENCRYPTION OR AUTHENTICATION");
  expect(warnings("grpc.security.protocol=SSL")).toContain(
    "0.0.0.0:9093 to the network WITHOUT AUTHENTICATION: whoever reaches it can read and write",
  );
  expect(warnings("grpc.security.protocol=SSL", "ssl.client.auth=required")).toBe("");
});
