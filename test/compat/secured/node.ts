import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Acl, Ottla } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { run } from "../../../packages/cli/src/program.ts";
import { untilAnswered } from "../rig/until.ts";
import { Accesses, password, users } from "./accesses.ts";

/** A topic whose records one principal may write and read, as a member of the group that is called like the topic. */
export interface OwnedTopic {
  readonly name: string;
  readonly principal: string;
}

/** A node that speaks nothing but TLS, and on which everybody may do only what a rule allows. */
export class SecuredNode implements AsyncDisposable {
  /** The ways to reach it, for each protocol. */
  readonly accesses: { readonly kafka: Accesses; readonly grpc: Accesses };
  readonly #directory: string;
  readonly #node: Node;

  private constructor(directory: string, node: Node, token: string) {
    this.#directory = directory;
    this.#node = node;
    const [certificates = "", logins = ""] = node.kafkaBootstrap;
    const [grpc = ""] = node.bootstrap;
    this.accesses = {
      kafka: new Accesses(directory, { certificates, logins }, token),
      grpc: new Accesses(directory, { certificates: grpc, logins: grpc }, token),
    };
  }

  static async start(topics: readonly OwnedTopic[]): Promise<SecuredNode> {
    const directory = await mkdtemp(join(tmpdir(), "ottla-secured-"));
    await createCertificates(directory, "--node", "1", "--client", users.client);
    await createCertificates(join(directory, "others"));
    const { keySet, token } = await issueToken(users.client);
    await writeFile(join(directory, "keys.json"), keySet);
    const node = await Node.start({
      config: {
        "data.dir": join(directory, "data"),
        "http.listeners": "",
        "grpc.listeners": "127.0.0.1:0",
        "grpc.security.protocol": "SSL",
        listeners: "CERTIFICATES://127.0.0.1:0,LOGINS://127.0.0.1:0",
        "listener.security.protocol.map": "CERTIFICATES:SSL,LOGINS:SASL_SSL",
        "ssl.keystore.location": join(directory, "node-1.pem"),
        "ssl.truststore.location": join(directory, "ca.pem"),
        "ssl.client.auth": "requested",
        "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": pathToFileURL(join(directory, "keys.json")).href,
        "sasl.oauthbearer.expected.issuer": "https://issuer.example",
        "sasl.oauthbearer.expected.audience": "ottla",
        "sasl.initial.users": Object.values(users)
          .map((user) => `${user}=${password}`)
          .join(),
        "authorizer.class.name": "acl",
        "super.users": `User:${users.super}`,
      },
      logger: silentLogger,
    });
    const ca = await readFile(join(directory, "ca.pem"));
    await using ottla = new Ottla({ bootstrap: node.bootstrap, tls: { ca }, user: users.super, password });
    const administers = { principal: `User:${users.administrator}`, resourceType: "cluster", resource: "kafka-cluster" } as const;
    const rules: Acl[] = [
      { ...administers, operation: "alter" },
      { ...administers, operation: "alterConfigs" },
      ...topics.flatMap((topic) => rulesOf(topic)),
    ];
    // The first users are there a moment after the node.
    await untilAnswered(() => ottla.admin().createAcls(rules));
    await Promise.all(topics.map(({ name }) => ottla.admin().createTopic({ name })));
    return new SecuredNode(directory, node, token);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#node.close();
    await rm(this.#directory, { recursive: true });
  }
}

function rulesOf({ name, principal }: OwnedTopic): Acl[] {
  return [
    { principal, operation: "write", resourceType: "topic", resource: name },
    { principal, operation: "read", resourceType: "topic", resource: name },
    { principal, operation: "read", resourceType: "group", resource: name },
  ];
}

async function createCertificates(directory: string, ...more: readonly string[]): Promise<void> {
  const said: string[] = [];
  const terminal = { interactive: false, write: async () => {}, error: (text: string) => void said.push(text) };
  const code = await run(["cert", "create", "--dir", directory, ...more], { terminal, env: {}, signal: new AbortController().signal });
  if (code !== 0) throw new Error(`ottla cert create ended with ${code}: ${said.join("\n")}`);
}

/** @returns a token for the user, and the keys by which a node knows that it is genuine */
async function issueToken(user: string): Promise<{ keySet: string; token: string }> {
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const claims = new SignJWT({ sub: user, iss: "https://issuer.example", aud: "ottla", scope: "kafka" }).setProtectedHeader({
    alg: "ES256",
    kid: "one",
  });
  return {
    keySet: JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), kid: "one", alg: "ES256" }] }),
    token: await claims.setIssuedAt().setExpirationTime("1h").sign(privateKey),
  };
}
