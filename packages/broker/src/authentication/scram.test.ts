import { memoryHost } from "@ottla/host";
import { Credentials } from "@ottla/metadata";
import { scramKeys, scramMechanisms } from "@ottla/protocol";
import { expect, test } from "vitest";
import { credentialsOf, ScramClient } from "./authentication.test.kit.ts";
import { KnownCredentials } from "./known-credentials.ts";
import { ScramExchange } from "./scram.ts";

const [sha256, sha512] = scramMechanisms;
if (sha256 === undefined || sha512 === undefined) throw new Error("two mechanisms are expected");
const { random, deriveKey } = memoryHost();

function exchangeWith(credentials: Credentials, mechanism = sha256!, nonce = "server"): (message: string | Buffer) => Promise<string> {
  const exchange = new ScramExchange(mechanism, new KnownCredentials(() => credentials, random), nonce);
  return async (message) => Buffer.from((await exchange.next(Buffer.from(message))).bytes).toString();
}

test("SCRAM-SHA-256 answers as in the example of RFC 7677", async () => {
  const credentials = new Credentials();
  const salt = Buffer.from("W22ZaJ0SNY7soEsUEjb6gQ==", "base64");
  const keys = scramKeys(sha256, await deriveKey("sha256", "pencil", salt, 4096));
  credentials.set({ user: "user", mechanism: 1, iterations: 4096, salt, ...keys });
  const say = exchangeWith(credentials, sha256, "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
  expect(await say("n,,n=user,r=rOprNGfwEbeRWgbNEkqO")).toBe(
    "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
  );
  expect(await say("c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=")).toBe(
    "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
  );
});

test("SCRAM-SHA-512 takes the right password and proves that the server knows it, too", async () => {
  const credentials = new Credentials();
  for (const credential of await credentialsOf("a,b=c", "pencil")) credentials.set(credential);
  const client = new ScramClient(2, "a=2Cb=3Dc", "pencil");
  const say = exchangeWith(credentials, sha512);
  const { message, expected } = await client.last(Buffer.from(await say(client.first)));
  expect(await say(message)).toBe(expected);
});

test("a client that repeats its part of the nonce, as librdkafka did for years, is understood", async () => {
  const credentials = new Credentials();
  for (const credential of await credentialsOf("alice", "pencil")) credentials.set(credential);
  const client = new ScramClient(1, "alice", "pencil", "client");
  const say = exchangeWith(credentials);
  const { message, expected } = await client.last(Buffer.from(await say(client.first)), (nonce) => `client${nonce}`);
  expect(await say(message)).toBe(expected);
});

test("an unknown user gets a realistic salt, which is the same on every node", async () => {
  const challenges = await Promise.all(
    [1, 2].map(async () => {
      const credentials = new Credentials();
      for (const credential of await credentialsOf("alice", "pencil")) credentials.set(credential);
      return exchangeWith(credentials)("n,,n=nobody,r=client");
    }),
  );
  expect(challenges[0]).toMatch(/^r=clientserver,s=[A-Za-z0-9+/]{43}=,i=4096$/);
  expect(challenges[1]).toBe(challenges[0]);
});

test.each([
  ["p=tls-unique,,n=user,r=abc", "channel binding"],
  ["n,a=admin,n=user,r=abc", "act as another user"],
  ["n,,n=us=er,r=abc", "not escaped"],
  ["n,,n=user", "malformed"],
  ["\u0000\u0001", "malformed"],
])("the first message %j is refused", async (message, reason) => {
  await expect(exchangeWith(new Credentials())(message)).rejects.toThrow(reason);
});

test.each([
  ["another nonce", (last: string) => last.replace("clientserver", "clientother")],
  ["another header", (last: string) => last.replace("c=biws", "c=eSws")],
  ["a short proof", (last: string) => last.replace(/p=.*/, "p=AAAA")],
  ["no proof", (last: string) => last.replace(/,p=.*/, "")],
])("a last message with %s is refused", async (_, change) => {
  const credentials = new Credentials();
  for (const credential of await credentialsOf("alice", "pencil")) credentials.set(credential);
  const client = new ScramClient(1, "alice", "pencil", "client");
  const say = exchangeWith(credentials);
  const { message } = await client.last(Buffer.from(await say(client.first)));
  await expect(say(change(message.toString()))).rejects.toThrow(/does not match|is wrong/);
});
