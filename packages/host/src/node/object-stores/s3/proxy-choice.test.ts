import { expect, test } from "vitest";
import { chooseProxy } from "./proxy-choice.ts";

const both = { HTTPS_PROXY: "http://secure:3128", HTTP_PROXY: "http://plain:3128" };
const proxyOf = (server: string, environment: Record<string, string>): string | null =>
  chooseProxy(new URL(server), environment)?.url.origin ?? null;

test.each<[string, Record<string, string>, string | null]>([
  ["https://store.test", both, "http://secure:3128"],
  ["http://store.test", both, "http://plain:3128"],
  ["http://store.test", { HTTPS_PROXY: "http://secure:3128" }, null],
  ["https://store.test", { ...both, https_proxy: "https://lower" }, "https://lower"],
  ["https://store.test", { ...both, https_proxy: "" }, "http://secure:3128"],
  ["https://store.test", { HTTPS_PROXY: "me:secret@bare:8080\n" }, "http://bare:8080"],
  ["https://store.test", { ...both, no_proxy: "store.test", NO_PROXY: "other.test" }, null],
  ["https://store.test", { HTTPS_PROXY: "socks5://unusable", NO_PROXY: "*" }, null],
])("%s with %j is reached through %s", (server, environment, expected) => {
  expect(proxyOf(server, environment)).toBe(expected);
});

test.each<[string, string, boolean]>([
  ["store.test", "https://store.test", true],
  ["a.test, STORE.test b.test", "https://bucket.store.test.", true],
  [".store.test", "https://store.test", true],
  ["*.store.test", "https://bucket.store.test", true],
  ["store.test", "https://mystore.test", false],
  ["store.test:443", "https://store.test", true],
  ["store.test:9000", "https://store.test", false],
  ["192.0.2.1:9000", "http://192.0.2.1:9000", true],
  ["2.1", "http://192.0.2.1", false],
  ["192.0.2.0/25", "http://192.0.2.127", true],
  ["192.0.2.0/25", "http://192.0.2.128", false],
  ["2001:db8::/32", "https://[2001:db8::1]", true],
  ["2001:db8:0::1", "https://[2001:db8::1]", true],
  ["[2001:db8::1]:9000", "https://[2001:db8::1]:9000", true],
  [",.,192.0.2.0/99,<local>,/", "http://192.0.2.1", false],
  [",.,192.0.2.0/99,<local>,/", "http://store.test", false],
])("NO_PROXY=%s covers %s: %s", (list, server, isDirect) => {
  expect(proxyOf(server, { ...both, NO_PROXY: list }) === null).toBe(isDirect);
});

test.each([
  "localhost",
  "s3.localhost",
  "127.0.0.2",
  "0.0.0.0",
  "[::1]",
  "[::ffff:127.0.0.1]",
  "169.254.7.7",
  "[fe80::7]",
  "[fd00:ec2::7]",
])("%s never has a proxy", (host) => {
  for (const scheme of ["http", "https"]) expect(proxyOf(`${scheme}://${host}:9000`, both)).toBeNull();
});

test.each(["socks5://me:hunter2@proxy", "http://me:hunter2@", "http://hunter:12/3@proxy", "http://hunter#2@proxy", "me:hunter2"])(
  "the proxy %s is rejected without being printed",
  (value) => {
    const choosing = (): unknown => proxyOf("https://store.test", { https_proxy: value });
    expect(choosing).toThrow("Cannot use the proxy in https_proxy");
    expect(choosing).not.toThrow("hunter");
  },
);
