import type { IncomingHttpHeaders } from "node:http";
import { expect, test } from "vitest";
import { crossOriginHeaders, crossOriginError } from "./origin.ts";

const origins = { permitted: ["https://dashboard.example"], isEncrypted: false };
const host = "localhost:9094";
const json = { "content-type": "application/json" };

test.each<[string, string, IncomingHttpHeaders]>([
  ["a program", "POST", {}],
  ["a program that sends a form, as curl -d does", "POST", { "content-type": "application/x-www-form-urlencoded" }],
  ["an address that somebody typed", "GET", { "sec-fetch-site": "none" }],
  ["a page of the node itself", "POST", { "sec-fetch-site": "same-origin", origin: `http://${host}`, ...json }],
  ["a page of the node in an older browser", "POST", { origin: `http://${host}`, ...json }],
  ["a page that a setting permits", "POST", { "sec-fetch-site": "cross-site", origin: "https://dashboard.example", ...json }],
])("%s is answered", (_, method, headers) => {
  expect(crossOriginError(method, { host, ...headers }, origins)).toBe(null);
});

test.each<[string, string, IncomingHttpHeaders]>([
  ["a page from elsewhere", "GET", { "sec-fetch-site": "cross-site" }],
  ["a page at another port of localhost", "GET", { "sec-fetch-site": "same-site", origin: "http://localhost:3000" }],
  ["another port in an older browser", "POST", { origin: "http://localhost:3000", ...json }],
  ["a sandboxed frame", "POST", { origin: "null", ...json }],
  ["the same name without encryption", "POST", { origin: `https://${host}`, ...json }],
  ["a form of the node's own page", "POST", { "sec-fetch-site": "same-origin", "content-type": "text/plain" }],
  ["a form that was sent by typing its address", "POST", { "sec-fetch-site": "none" }],
])("%s gets nothing", (_, method, headers) => {
  expect(crossOriginError(method, { host, ...headers }, origins)).toEqual(expect.any(String));
});

test("only a permitted page may read the answer", () => {
  expect(crossOriginHeaders({ origin: "https://dashboard.example" }, origins)).toMatchObject({
    "access-control-allow-origin": "https://dashboard.example",
    "access-control-allow-headers": expect.stringContaining("content-encoding"),
  });
  expect(crossOriginHeaders({ origin: "https://other.example" }, origins)).toEqual({ vary: "Origin" });
});
