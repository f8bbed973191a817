import { readFile, writeFile } from "node:fs/promises";
import { request } from "node:https";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Ottla } from "@ottla/client";
import { type Clock, nodeHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { expect, test } from "vitest";
import { CertificateFiles } from "../security/secured-node.test.kit.ts";

const json = { "content-type": "application/json" };
const ofPage = { "sec-fetch-site": "same-origin", "sec-fetch-mode": "cors" };

async function start({ directory }: CertificateFiles, settings: Record<string, string>, host = nodeHost()): Promise<Node> {
  const config = {
    "data.dir": join(directory, "data"),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "true",
    "grpc.security.protocol": "SASL_PLAINTEXT",
    "sasl.initial.users": "admin=secret,ann=pencil",
    ...settings,
  };
  return Node.start({ config, host, logger: silentLogger });
}

/** A browser: it keeps the cookie that it is given. */
class Browser {
  readonly #url: string;
  cookie = "";

  constructor({ httpAddress }: Node) {
    this.#url = `http://127.0.0.1:${httpAddress?.port ?? 0}`;
  }

  async post(path: string, body: unknown = {}): Promise<Response> {
    const headers = { ...json, cookie: this.cookie };
    const answer = await fetch(`${this.#url}/api/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
    this.cookie = answer.headers.get("set-cookie")?.split(";")[0] ?? this.cookie;
    return answer;
  }

  get(path = "", headers: Record<string, string> = {}): Promise<Response> {
    return fetch(`${this.#url}/api/${path}`, { headers: { cookie: this.cookie, ...headers } });
  }

  /** Null without a user. */
  async user(): Promise<string | null> {
    return ((await (await this.get()).json()) as { user?: string }).user ?? null;
  }
}

test("a user logs in with a password, until log-out or until the password changes or the user is deleted", async () => {
  await using files = await CertificateFiles.create();
  await using node = await start(files, {});
  await using admin = new Ottla({ bootstrap: node.bootstrap, user: "admin", password: "secret", logger: false });
  await admin.admin().createTopic({ name: "orders" });
  const [one, other] = [new Browser(node), new Browser(node)];
  expect(await one.user()).toBeNull();
  const ann = { user: "ann", password: "pencil" };
  const answer = await one.post("login", ann);
  expect([answer.status, await answer.json()]).toEqual([200, { user: "User:ann" }]);
  expect(answer.headers.get("set-cookie")).toMatch(/^ottla-1-[\w-]+=[\w-]{43}; Path=\/; HttpOnly; SameSite=Strict$/);
  await other.post("login", ann);
  expect([await one.user(), await other.user()]).toEqual(["User:ann", "User:ann"]);

  // A stolen cookie is worth nothing after the log-out, and what still runs in the session ends.
  const { cookie } = one;
  const follower = await one.get("topics/orders/records?follow");
  const removed = await one.post("logout");
  expect(removed.headers.get("set-cookie")).toMatch(/^ottla-1-[\w-]+=; .*Max-Age=0$/);
  await expect(follower.text()).rejects.toThrow();
  one.cookie = cookie;
  expect([await one.user(), await other.user()]).toEqual([null, "User:ann"]);

  await admin.admin().setPasswords([{ name: "ann", password: "crayon" }]);
  await expect.poll(() => other.user()).toBeNull();
  await other.post("login", { user: "ann", password: "crayon" });
  expect(await other.user()).toBe("User:ann");
  await admin.admin().deleteUsers(["ann"]);
  await expect.poll(() => other.user()).toBeNull();
});

test("a browser opens its own dialog only where no page has a form for the password", async () => {
  await using files = await CertificateFiles.create();
  await using node = await start(files, {});
  const browser = new Browser(node);
  const asks = (answer: Response): unknown[] => [answer.status, answer.headers.has("www-authenticate")];
  expect(asks(await browser.post("login", { user: "ann", password: "wrong" }))).toEqual([401, false]);
  expect(asks(await browser.post("login", { user: "nobody", password: "wrong" }))).toEqual([401, false]);
  expect(asks(await browser.post("login"))).toEqual([401, false]);
  expect(asks(await browser.get("", ofPage))).toEqual([401, false]);
  expect(asks(await browser.get("login", ofPage))).toEqual([401, true]);
  expect(asks(await browser.get("topics/orders/records"))).toEqual([401, true]);
  expect(asks(await browser.get("topics/orders/records", { "x-requested-with": "fetch" }))).toEqual([401, false]);
  await browser.post("login", { user: "ann", password: "pencil" });
  const { cookie } = browser;
  await browser.post("logout");
  browser.cookie = cookie;
  expect(asks(await browser.post("admin/listTopics", []))).toEqual([401, false]);
  const basic = { authorization: `Basic ${Buffer.from("ann:pencil").toString("base64")}` };
  expect(await (await browser.get("login", basic)).json()).toEqual({ user: "User:ann" });
  for (const wrong of [{ user: "ann" }, { token: 7 }, { user: "ann", password: "pencil", more: 1 }, "ann", null]) {
    const answer = await browser.post("login", wrong);
    expect([answer.status, ((await answer.json()) as { message: string }).message]).toEqual([
      400,
      expect.stringContaining('{"token":"…"}'),
    ]);
  }
  expect((await browser.post("login", { token: "x".repeat(20_000) })).status).toBe(400);
});

test("a login session that began with a token ends when the token expires", async () => {
  await using files = await CertificateFiles.create();
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const keys = join(files.directory, "keys.json");
  await writeFile(keys, JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), kid: "one", alg: "ES256" }] }));
  const host = nodeHost();
  let aheadMs = 0;
  const clock: Clock = {
    monotonicMs: () => host.clock.monotonicMs(),
    wallMs: () => host.clock.wallMs() + aheadMs,
    after: (...timer) => host.clock.after(...timer),
    between: (...timer) => host.clock.between(...timer),
    soon: (...timer) => host.clock.soon(...timer),
  };
  await using node = await start(
    files,
    {
      "sasl.oauthbearer.jwks.endpoint.url": pathToFileURL(keys).href,
      "sasl.oauthbearer.expected.issuer": "https://issuer.example",
      "sasl.oauthbearer.expected.audience": "ottla",
    },
    { ...host, clock },
  );
  const token = await new SignJWT({ sub: "carol", iss: "https://issuer.example", aud: "ottla", exp: Math.floor(Date.now() / 1000) + 3600 })
    .setProtectedHeader({ alg: "ES256", kid: "one" })
    .sign(privateKey);
  const browser = new Browser(node);
  expect(await (await browser.post("login", { token })).json()).toEqual({ user: "User:carol" });
  expect(await browser.user()).toBe("User:carol");
  aheadMs = 2 * 3_600_000;
  expect(await browser.user()).toBeNull();
  expect((await browser.post("login", { token })).status).toBe(401);
});

test("a user logs in with a client certificate, and the session cookie is rejected without that certificate", async () => {
  await using files = await CertificateFiles.create();
  await using node = await start(files, {
    "ssl.keystore.location": await files.ofNode(1),
    "ssl.truststore.location": files.trusted,
    "http.security.protocol": "SSL",
    "ssl.client.auth": "requested",
  });
  const pem = await readFile(await files.write("alice", { subject: "CN=alice" }), "utf8");
  const ask = (method: string, path: string, headers: Record<string, string>, certificate?: string): Promise<[string, string]> =>
    new Promise((resolve, reject) => {
      const to = { port: node.httpAddress?.port, host: "127.0.0.1", ca: files.authority.cert, agent: false };
      const asked = request({ ...to, method, path, headers, cert: certificate, key: certificate }, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
        response.on("end", () => resolve([text.trim(), response.headers["set-cookie"]?.[0] ?? ""]));
      });
      asked.on("error", reject).end();
    });
  // A page of the node itself sends its origin.
  const page = { ...json, origin: `https://127.0.0.1:${node.httpAddress?.port}` };
  const [answer, cookie] = await ask("POST", "/api/login", page, pem);
  expect(answer).toBe('{"user":"User:CN=alice"}');
  expect(cookie).toMatch(/^__Host-ottla-1-[\w-]+=[\w-]+; Path=\/; HttpOnly; SameSite=Strict; Secure$/);
  const session = { cookie: cookie.split(";")[0] ?? "" };
  expect((await ask("GET", "/api/", session, pem))[0]).toContain('"user":"User:CN=alice"');
  expect((await ask("GET", "/api/", session))[0]).toContain("SASL_AUTHENTICATION_FAILED");
});
