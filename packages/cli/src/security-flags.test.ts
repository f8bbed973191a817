import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { nodeConfig } from "./node-config.ts";
import { securityOf } from "./security-flags.ts";

const directory = mkdtempSync(join(tmpdir(), "ottla-flags-"));
afterAll(() => rmSync(directory, { recursive: true }));

function file(name: string, text: string | Uint8Array): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

test("flags come before the environment, and files lose the end of their last line", () => {
  const [ca, password, token] = [file("ca.pem", "CA\n"), file("password", " p w \r\n"), file("token", "t1\n")];
  const env = { OTTLA_TLS_CA: ca, OTTLA_USER: "bob", OTTLA_PASSWORD: "b" };
  expect(securityOf({}, env)).toEqual({ tls: { ca: "CA" }, user: "bob", password: "b" });
  expect(securityOf({ user: "alice", passwordFile: password }, env)).toEqual({ tls: { ca: "CA" }, user: "alice", password: " p w " });
  const { token: read } = securityOf({ tokenFile: token }, env);
  file("token", "t2\n");
  expect(read).toBeInstanceOf(Function);
  expect((read as () => string)()).toBe("t2");
  expect(securityOf({ tls: true }, {})).toEqual({ tls: true });
  expect(securityOf({}, { OTTLA_TLS: "true", OTTLA_TOKEN: "t" })).toEqual({ tls: true, token: "t" });
  expect(securityOf({ tlsCrl: file("crl.pem", "CRL") }, env)).toMatchObject({ tls: { ca: "CA", crl: "CRL" } });
  expect(securityOf({}, {})).toEqual({});
});

test("a password is the same in whatever file editors and shells save it", () => {
  const utf16 = Buffer.from("\ufeffpä ss\r\n", "utf16le");
  for (const saved of ["pä ss", "pä ss\n\n", "\ufeffpä ss\r\n", utf16, Buffer.from(utf16).swap16()])
    expect(securityOf({ user: "alice", passwordFile: file("saved", saved) }, {})).toEqual({ user: "alice", password: "pä ss" });
  for (const saved of [Buffer.from("pä ss", "latin1"), utf16.subarray(2)])
    expect(() => securityOf({ user: "alice", passwordFile: file("saved", saved) }, {})).toThrow(
      "Cannot read the file of --password-file: it is not text in UTF-8; save it as UTF-8",
    );
});

test("an error about missing credentials names the flag that gives them", () => {
  expect(() => securityOf({ user: "alice" }, {})).toThrow(
    'User "alice" needs a password: name its file with --password-file, or set OTTLA_PASSWORD',
  );
  expect(() => securityOf({ passwordFile: "x" }, {})).toThrow("--password-file needs the name of the user: --user NAME, or OTTLA_USER");
  expect(() => securityOf({ tlsCa: join(directory, "none") }, {})).toThrow("Cannot read the file of --tls-ca: ENOENT");
  expect(() => securityOf({}, { OTTLA_TOKEN_FILE: join(directory, "none") })).toThrow("Cannot read the file of OTTLA_TOKEN_FILE: ENOENT");
});

test("a node does not take the variables for commands as settings", async () => {
  const env = { OTTLA_USER: "a", OTTLA_PASSWORD: "b", OTTLA_TLS_CA: "c", OTTLA_NODE_ID: "7" };
  const { config, warnings } = await nodeConfig({}, undefined, env);
  expect(config.nodeId).toBe(7);
  expect(warnings).toEqual([]);
});
