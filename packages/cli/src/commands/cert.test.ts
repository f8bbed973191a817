import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, readFile, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import tls from "node:tls";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../program.ts";

let directory = "";
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-cert-"));
});
afterAll(() => rm(directory, { recursive: true }));

async function cert(...args: string[]): Promise<{ code: number; output: string; errors: string }> {
  const printed = { output: "", errors: "" };
  const terminal = {
    interactive: false,
    write: async (text: string | Uint8Array) => void (printed.output += Buffer.from(text).toString()),
    error: (text: string) => void (printed.errors += text),
  };
  const code = await run(["cert", ...args], { terminal, env: {}, signal: new AbortController().signal });
  return { code, ...printed };
}

async function certificate(dir: string, name: string): Promise<X509Certificate> {
  return new X509Certificate(await readFile(join(dir, name)));
}

test("one command makes an authority, nodes and clients, and says which settings to copy", async () => {
  const dir = join(directory, "one-command");
  const { code, output } = await cert("create", "--dir", dir, "--node", "1=ottla-1.example,10.0.0.1", "--node", "2", "--client", "billing");
  expect(code).toBe(0);
  expect(output).toContain(`ssl.keystore.location=${dir}/node-1.pem`);
  const [authority, node, client] = [
    await certificate(dir, "ca.pem"),
    await certificate(dir, "node-1.pem"),
    await certificate(dir, "client-billing.pem"),
  ];
  expect(node.verify(authority.publicKey)).toBe(true);
  expect(client.verify(authority.publicKey)).toBe(true);
  expect(node.subjectAltName).toContain("URI:urn:ottla:node:1, DNS:localhost");
  expect(node.checkHost("ottla-1.example")).toBe("ottla-1.example");
  expect(node.checkIP("10.0.0.1")).toBe("10.0.0.1");
  expect(client.subject).toBe("CN=billing");
  for (const secret of ["ca-key.pem", "node-1.pem", "node-2.pem", "client-billing.pem"])
    expect((await stat(join(dir, secret))).mode & 0o777).toBe(0o600);
});

test("a node and a client accept each other's certificates", async () => {
  const dir = join(directory, "handshake");
  await cert("create", "--dir", dir, "--node", "1", "--client", "billing");
  const [ca, node, client] = await Promise.all([
    readFile(join(dir, "ca.pem")),
    readFile(join(dir, "node-1.pem")),
    readFile(join(dir, "client-billing.pem")),
  ]);
  const server = tls.createServer({ ca, cert: node, key: node, requestCert: true }, (socket) => {
    socket.end(String(socket.getPeerCertificate().subject.CN));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  const socket = tls.connect({ port, host: "127.0.0.1", servername: "localhost", ca, cert: client, key: client });
  expect(await text(socket)).toBe("billing");
  server.close();
});

test("a second run adds a node and leaves the others alone", async () => {
  const dir = join(directory, "later");
  await cert("create", "--dir", dir, "--node", "1=ottla-1");
  const before = await readFile(join(dir, "node-1.pem"), "utf8");
  const { output } = await cert("create", "--dir", dir, "--node", "1=ottla-1", "--node", "2=ottla-2", "--json");
  expect(JSON.parse(output)).toMatchObject([
    { kind: "node", id: 1, done: "kept" },
    { kind: "node", id: 2, done: "created" },
  ]);
  expect(await readFile(join(dir, "node-1.pem"), "utf8")).toBe(before);
  const other = await cert("create", "--dir", dir, "--node", "1=ottla-7");
  expect(other).toMatchObject({
    code: 2,
    errors: `ottla: ${dir}/node-1.pem exists and is for other hosts or another role; to replace it, delete it first\n`,
  });
});

test("the certificate of a node that is only a broker says so, and keeps that when it is renewed", { tags: "slow" }, async () => {
  const dir = join(directory, "broker");
  await cert("create", "--dir", dir, "--node", "1", "--broker", "4=ottla-4.example");
  const names = async (file: string): Promise<string | undefined> => (await certificate(dir, file)).subjectAltName;
  expect(await names("node-4.pem")).toContain("URI:urn:ottla:node:4, URI:urn:ottla:role:broker, DNS:localhost");
  expect(await names("node-1.pem")).not.toContain("role");
  await cert("renew", "--dir", dir, "node-4");
  expect(await names("node-4.pem")).toContain("URI:urn:ottla:role:broker");
  expect((await cert("create", "--dir", dir, "--node", "4=ottla-4.example")).errors).toContain("is for other hosts or another role");
});

test("renewed certificates have the same names, a new key and a later end", async () => {
  const dir = join(directory, "renewed");
  await cert("create", "--dir", dir, "--node", "1=ottla-1,fe80::1", "--client", "billing", "--days", "10");
  const [node, client] = [await certificate(dir, "node-1.pem"), await certificate(dir, "client-billing.pem")];
  expect((await cert("renew", "--dir", dir, "node-1")).code).toBe(0);
  const renewed = await certificate(dir, "node-1.pem");
  expect(renewed.subjectAltName).toBe(node.subjectAltName);
  expect(renewed.publicKey.equals(node.publicKey)).toBe(false);
  expect(Date.parse(renewed.validTo)).toBeGreaterThan(Date.parse(node.validTo));
  expect((await certificate(dir, "client-billing.pem")).fingerprint256).toBe(client.fingerprint256);
});

test("a revoked certificate is rejected, and is reissued only by a command that names its client", { tags: "slow" }, async () => {
  const dir = join(directory, "revoked");
  await cert("create", "--dir", dir, "--node", "1", "--client", "billing", "--client", "shop");
  const read = (name: string): Promise<Buffer> => readFile(join(dir, name));
  const stolen = await read("client-billing.pem");
  const [ca, node] = [await read("ca.pem"), await read("node-1.pem")];
  const check = async (client: Buffer): Promise<unknown> => {
    const server = tls.createServer({
      ca,
      cert: node,
      key: node,
      crl: await read("crl.pem"),
      requestCert: true,
      rejectUnauthorized: false,
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as { port: number };
    const socket = tls.connect({ port, host: "127.0.0.1", servername: "localhost", ca, cert: client, key: client });
    const [accepted] = (await once(server, "secureConnection")) as [tls.TLSSocket];
    socket.destroy();
    server.close();
    return accepted.authorized ? "accepted" : accepted.authorizationError;
  };
  expect(await check(stolen)).toBe("accepted");

  const { code, output, errors } = await cert("revoke", "--dir", dir, "client-billing");
  expect([code, output]).toEqual([0, expect.stringMatching(/client-billing\.pem +billing +\S+ +revoked/)]);
  expect(errors).toContain(`Copy ${dir}/crl.pem to every node`);
  expect([await check(stolen), await check(await read("client-shop.pem"))]).toEqual(["CERT_REVOKED", "accepted"]);

  const all = JSON.parse((await cert("renew", "--dir", dir, "--json")).output) as { file: string }[];
  expect(all.map(({ file }) => file)).toEqual([join(dir, "client-shop.pem"), join(dir, "node-1.pem")]);
  expect((await cert("renew", "--dir", dir, "client-billing")).code).toBe(0);
  expect((await cert("revoke", "--dir", dir, join(dir, "client-shop.pem"))).code).toBe(0);
  expect((await cert("create", "--dir", dir, "--client", "shop", "--client", "billing")).output).toMatch(/shop.*created[^]*billing.*kept/);
  expect([await check(stolen), await check(await read("client-billing.pem")), await check(await read("client-shop.pem"))]).toEqual([
    "CERT_REVOKED",
    "accepted",
    "accepted",
  ]);
});

test("only certificates of the same authority are revoked", async () => {
  const [dir, other] = [join(directory, "mine"), join(directory, "theirs")];
  await cert("create", "--dir", dir, "--client", "billing");
  await cert("create", "--dir", other, "--client", "billing");
  const file = join(other, "client-billing.pem");
  expect(await cert("revoke", "--dir", dir, file)).toMatchObject({ code: 1, errors: expect.stringContaining("ca.pem has not signed it") });
  expect(await cert("revoke", "--dir", dir, "client-bilinl")).toMatchObject({
    code: 2,
    errors: expect.stringContaining("There is neither a file client-bilinl nor a certificate of this name"),
  });
  expect((await cert("revoke", "--dir", join(directory, "nowhere"), file)).errors).toContain(
    "has no certificate authority (CA); name the CA's folder with --dir",
  );
});

test("without the authority's key nothing is signed, and no second authority appears", async () => {
  const dir = join(directory, "no-key");
  await cert("create", "--dir", dir);
  await rm(join(dir, "ca-key.pem"));
  const { code, errors } = await cert("create", "--dir", dir, "--node", "2");
  expect(code).toBe(1);
  expect(errors).toContain(`${dir}/ca-key.pem is missing; put it back`);
});

test.each([
  [["--node", "one"], "it takes the id of a node and its host names"],
  [["--node", "1=bad host"], '"bad host" is neither a host name nor an address'],
  [["--client", "../root"], "it takes a name of up to 64 letters"],
  [["--broker", "four"], '--broker is "four"'],
  [["--days", "0"], "expected a whole number from 1 to 3650"],
])("%j is refused, and nothing is written", async (args, why) => {
  const dir = join(directory, "refused");
  const { code, errors } = await cert("create", "--dir", dir, ...args);
  expect(code).toBe(2);
  expect(errors).toContain(why);
  await expect(stat(dir)).rejects.toThrow("ENOENT");
});
