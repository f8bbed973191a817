import { memoryHost, type MemoryHost, silentLogger } from "@ottla/host";
import { type NodeConfig, testConfig } from "@ottla/settings";
import { type CryptoKey, exportJWK, generateKeyPair, SignJWT } from "jose";
import { expect, onTestFinished, test, vi } from "vitest";
import { ClientWarnings } from "../client-warnings.ts";
import { recordingLogger } from "../clients/kafka/wire.test.kit.ts";
import { AuthenticationFailed } from "./failure.ts";
import { OauthBearerExchange } from "./oauthbearer.ts";
import { TokenKeys } from "./token-keys.ts";
import { TokenVerifier } from "./tokens.ts";

const [one, other] = await Promise.all([generateKeyPair("ES256"), generateKeyPair("ES256")]);

async function keySet(...keys: (readonly [id: string, key: CryptoKey])[]): Promise<string> {
  return JSON.stringify({ keys: await Promise.all(keys.map(async ([kid, key]) => ({ ...(await exportJWK(key)), kid, alg: "ES256" }))) });
}

interface Rig {
  readonly host: MemoryHost;
  readonly tokens: TokenVerifier;
  /** What the URL answers; an error when it is null, and nothing at all while it hangs. */
  keys: string | null;
  hangs: boolean;
  reads: number;
}

async function rigOf(config: Partial<NodeConfig> = {}, logger = silentLogger): Promise<Rig> {
  const host = memoryHost();
  const { clock } = host;
  const whole = testConfig({
    saslOauthbearerJwksEndpointUrl: "https://issuer.example/keys",
    saslOauthbearerExpectedIssuer: "https://issuer.example",
    saslOauthbearerExpectedAudience: ["ottla"],
    ...config,
  });
  const read = async (_: string, signal: AbortSignal): Promise<string> => {
    rig.reads++;
    if (rig.hangs) await new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
    if (rig.keys === null) throw new Error("https://issuer.example/keys answers 503");
    return rig.keys;
  };
  const keys = new TokenKeys({
    config: whole,
    clock,
    clientWarnings: new ClientWarnings(clock, logger),
    read,
    signal: new AbortController().signal,
  });
  const rig: Rig = {
    host,
    tokens: new TokenVerifier(whole, clock, keys),
    keys: await keySet(["one", one.publicKey]),
    hangs: false,
    reads: 0,
  };
  return rig;
}

function tokenOf(
  { clock }: MemoryHost,
  claims: Readonly<Record<string, unknown>> = {},
  key = one.privateKey,
  kid: string | null = "one",
): Promise<string> {
  const nowSeconds = Math.floor(clock.wallMs() / 1000);
  return new SignJWT({ sub: "alice", iss: "https://issuer.example", aud: "ottla", exp: nowSeconds + 300, ...claims })
    .setProtectedHeader({ alg: "ES256", ...(kid !== null && { kid }) })
    .sign(key);
}

test("a token says who the client is, and when the session ends", async () => {
  const { host, tokens } = await rigOf();
  const exchange = new OauthBearerExchange(tokens);
  const token = await tokenOf(host);
  const { identity } = await exchange.next(Buffer.from(`n,,\u0001auth=Bearer ${token}\u0001\u0001`));
  expect(identity).toEqual({ principal: "User:alice", proof: "token", expiresMs: 1000 * (Math.floor(host.clock.wallMs() / 1000) + 330) });
});

test("tokens are checked against the configured subject claim, issuer, audience and scope, and their validity period", async () => {
  const { host, tokens } = await rigOf({
    saslOauthbearerSubClaimName: "email",
    saslOauthbearerExpectedIssuer: "https://issuer.example",
    saslOauthbearerExpectedAudience: ["ottla", "kafka"],
    saslOauthbearerExpectedScope: ["records"],
  });
  const claims = { email: "a@b.example", iss: "https://issuer.example", aud: "kafka", scope: "openid records" };
  expect(await tokens.check(await tokenOf(host, claims))).toMatchObject({ principal: "User:a@b.example" });
  for (const [changed, reason] of [
    [{ email: undefined }, "sasl.oauthbearer.sub.claim.name"],
    [{ email: "*" }, "a special meaning in ACLs"],
    [{ iss: "https://other.example" }, "sasl.oauthbearer.expected.issuer"],
    [{ iss: undefined }, 'no claim "iss"; sasl.oauthbearer.expected.issuer requires it'],
    [{ aud: "web" }, "sasl.oauthbearer.expected.audience"],
    [{ aud: undefined }, 'no claim "aud"; sasl.oauthbearer.expected.audience requires it'],
    [{ exp: undefined }, 'no claim "exp"; every token must have an expiry time'],
    [{ scope: "openid" }, 'lacks the scope "records"'],
    [{ exp: Math.floor(host.clock.wallMs() / 1000) - 31 }, "has expired"],
    [{ nbf: Math.floor(host.clock.wallMs() / 1000) + 60 }, "synchronize the clocks"],
  ] as const)
    await expect(tokens.check(await tokenOf(host, { ...claims, ...changed }))).rejects.toThrow(reason);
});

test("with a scope in place of an audience, only tokens that have the scope and name no audience are accepted", async () => {
  const { host, tokens } = await rigOf({ saslOauthbearerExpectedAudience: [], saslOauthbearerExpectedScope: ["ottla/use"] });
  const check = async (claims: Record<string, unknown>): Promise<unknown> => await tokens.check(await tokenOf(host, claims));
  expect(await check({ aud: undefined, scope: "ottla/use" })).toMatchObject({ principal: "User:alice" });
  await expect(check({ aud: undefined, scope: "web/use" })).rejects.toThrow('lacks the scope "ottla/use"');
  await expect(check({ aud: "web", scope: "ottla/use" })).rejects.toThrow("sasl.oauthbearer.expected.audience");
});

test("a rotated signing key is fetched immediately, but unknown key ids do not each cause a JWKS request", async () => {
  const rig = await rigOf();
  const { host, tokens } = rig;
  await tokens.check(await tokenOf(host));
  expect(rig.reads).toBe(1);
  rig.keys = await keySet(["two", other.publicKey]);
  await host.clock.advance(1000);
  await tokens.check(await tokenOf(host, {}, other.privateKey, "two"));
  expect(rig.reads).toBe(2);
  for (let i = 0; i < 20; i++)
    await expect(tokens.check(await tokenOf(host, {}, one.privateKey, `no ${i}`))).rejects.toThrow("is not listed at");
  expect(rig.reads).toBe(2);
});

test("while the JWKS endpoint fails, the previously fetched keys stay valid and the failure is logged", async () => {
  const { logger, logged } = recordingLogger();
  const rig = await rigOf({}, logger);
  const { keys } = rig;
  rig.keys = null;
  await expect(rig.tokens.check(await tokenOf(rig.host))).rejects.toThrow("could not be read");
  expect(logged).toEqual([expect.stringContaining("https://issuer.example/keys answers 503")]);
  rig.keys = keys;
  await rig.host.clock.advance(1000);
  await rig.tokens.check(await tokenOf(rig.host));
  rig.keys = null;
  await rig.host.clock.advance(2 * 3_600_000);
  await rig.tokens.check(await tokenOf(rig.host));
});

test("an identity provider that hangs does not delay clients whose keys are known, and new keys are used once it answers", async () => {
  const rig = await rigOf();
  const { host, tokens } = rig;
  await tokens.check(await tokenOf(host));
  rig.hangs = true;
  await host.clock.advance(3_600_000);
  expect(rig.reads).toBe(2);
  await tokens.check(await tokenOf(host));
  rig.hangs = false;
  rig.keys = await keySet(["two", other.publicKey]);
  await host.clock.advance(60_000);
  rig.hangs = true;
  await tokens.check(await tokenOf(host, {}, other.privateKey, "two"));
});

test("a token without a key id is checked against every key in the JWKS, including keys added since the last fetch", async () => {
  const rig = await rigOf();
  const { host, tokens } = rig;
  rig.keys = await keySet(["one", one.publicKey], ["two", other.publicKey]);
  for (const { privateKey } of [one, other]) await tokens.check(await tokenOf(host, {}, privateKey, null));
  const next = await generateKeyPair("ES256");
  const token = await tokenOf(host, {}, next.privateKey, null);
  await expect(tokens.check(token)).rejects.toThrow("signature verification failed");
  rig.keys = await keySet(["three", next.publicKey]);
  await host.clock.advance(1000);
  await tokens.check(token);
});

test.each([
  ["another key's signature", (host: MemoryHost) => tokenOf(host, {}, other.privateKey)],
  ["no signature", async () => `${Buffer.from('{"alg":"none"}').toString("base64url")}.e30.`],
  ["no form", async () => "abc"],
])("a token with %s is refused", async (_, make) => {
  const { host, tokens } = await rigOf();
  await expect(tokens.check(await make(host))).rejects.toThrow("cannot be used");
});

test.each([
  ["is damaged", { kty: "RSA", kid: "weak", e: "AQAB" }],
  ["is too short to be safe", { kty: "RSA", kid: "weak", e: "AQAB", n: "AQAB" }],
])("a token whose key %s is refused, and the log names the keys", async (_, key) => {
  const rig = await rigOf();
  rig.keys = JSON.stringify({ keys: [key] });
  const [head, claims] = [
    { alg: "RS256", kid: "weak" },
    { sub: "alice", exp: 9e9 },
  ].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  const refused = rig.tokens.check(`${head}.${claims}.AQAB`);
  await expect(refused).rejects.toBeInstanceOf(AuthenticationFailed);
  await expect(refused).rejects.toThrow("sasl.oauthbearer.jwks.endpoint.url");
});

test("a client that asks to act as somebody else than its token names is refused", async () => {
  const { host, tokens } = await rigOf();
  const as = async (name: string): Promise<unknown> =>
    new OauthBearerExchange(tokens).next(Buffer.from(`n,a=${name},\u0001auth=Bearer ${await tokenOf(host)}\u0001\u0001`));
  await expect(as("alice")).resolves.toMatchObject({ identity: { principal: "User:alice" } });
  await expect(as("bob")).rejects.toThrow("names a different user");
});

test("without sasl.oauthbearer.jwks.endpoint.url every token is rejected", async () => {
  const { host, tokens } = await rigOf({ saslOauthbearerJwksEndpointUrl: "" });
  await expect(tokens.check(await tokenOf(host))).rejects.toThrow("sasl.oauthbearer.jwks.endpoint.url");
});

test("the tokens of many clients are verified a few at a time, so that the disk does not queue behind them for a thread", async () => {
  const { host, tokens } = await rigOf();
  const token = await tokenOf(host);
  const verify = crypto.subtle.verify.bind(crypto.subtle);
  let [running, most] = [0, 0];
  const spy = vi.spyOn(crypto.subtle, "verify").mockImplementation((...args) => {
    most = Math.max(most, ++running);
    return verify(...args).finally(() => running--);
  });
  onTestFinished(() => spy.mockRestore());
  await Promise.all(Array.from({ length: 100 }, () => tokens.check(token)));
  expect(spy).toHaveBeenCalledTimes(100);
  expect(most).toBeLessThanOrEqual(20);
});
