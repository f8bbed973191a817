// How the client finds out what an address speaks, and how it authenticates with Kafka's protocol, over real sockets.
import { once } from "node:events";
import net from "node:net";
import { join } from "node:path";
import tls from "node:tls";
import { Ottla, type OttlaOptions } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { CertificateFiles } from "./secured-node.test.kit.ts";

const ann = { user: "ann", password: "a-long-secret" };
const nodeWarnings: string[] = [];
let files: CertificateFiles;
let node: Node;
let ca: string;
let at: Record<"plain" | "ssl" | "mutual" | "sasl" | "saslSsl" | "grpc" | "http", string>;

function loggerInto(lines: string[]): Logger {
  const log = (_fields: object, message: string): void => void lines.push(message);
  const logger: Logger = { ...silentLogger, warn: log, error: log, child: () => logger };
  return logger;
}

beforeAll(async () => {
  files = await CertificateFiles.create();
  ca = files.authority.cert;
  const config = {
    "data.dir": join(files.directory, "data"),
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    listeners: ["PLAINTEXT", "SSL", "MUTUAL", "SASL_PLAINTEXT", "SASL_SSL"].map((name) => `${name}://127.0.0.1:0`).join(),
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,MUTUAL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
    "grpc.security.protocol": "PLAINTEXT",
    "listener.name.mutual.ssl.client.auth": "required",
    "ssl.keystore.location": await files.ofNode(1),
    "ssl.truststore.location": files.trusted,
    "sasl.initial.users": "ann=a-long-secret",
    "connection.failed.authentication.delay.ms": "0",
  };
  node = await Node.start({ config, logger: loggerInto(nodeWarnings) });
  const [plain = "", ssl = "", mutual = "", sasl = "", saslSsl = ""] = node.kafkaBootstrap;
  at = { plain, ssl, mutual, sasl, saslSsl, grpc: node.bootstrap.join(), http: `127.0.0.1:${node.httpAddress?.port}` };
  await using ottla = new Ottla({ bootstrap: at.grpc });
  await ottla.admin().createTopic({ name: "orders", partitions: 1 });
});

beforeEach(() => void (nodeWarnings.length = 0));

afterAll(async () => {
  await node[Symbol.asyncDispose]();
  await files[Symbol.asyncDispose]();
});

/** Sends a record, and tells the protocol by a call that only gRPC has. */
async function protocolOf(options: OttlaOptions): Promise<string> {
  await using ottla = new Ottla({ logger: false, ...options });
  await ottla.producer().send("orders", { value: "x" });
  return await ottla
    .admin()
    .describeEvents()
    .then(
      () => "grpc",
      (error: Error) => (error.message.includes("over the Kafka protocol") ? "kafka" : error.message),
    );
}

async function connect(options: OttlaOptions, timeoutMs = 60_000): Promise<void> {
  await using ottla = new Ottla({ logger: false, ...options });
  await ottla.connect({ timeoutMs });
}

async function serve(onConnection: (socket: net.Socket) => void): Promise<{ bootstrap: string } & Disposable> {
  const sockets: net.Socket[] = [];
  const server = net.createServer((socket) => {
    sockets.push(socket.on("error", () => {}));
    onConnection(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    bootstrap: `127.0.0.1:${(server.address() as net.AddressInfo).port}`,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

test("the protocol is detected with and without TLS and SASL, and the node logs no warning", async () => {
  const { cert, key } = await files.authority.issue({ subject: "CN=alice" });
  const clients: OttlaOptions[] = [
    { bootstrap: at.grpc },
    { bootstrap: at.grpc, tls: { ca } },
    { bootstrap: at.plain },
    { bootstrap: at.ssl, tls: { ca, serverName: "localhost" } },
    { bootstrap: at.mutual, tls: { ca, cert, key } },
    { bootstrap: at.sasl, ...ann },
    { bootstrap: at.sasl, ...ann, saslMechanism: "SCRAM-SHA-256" },
    { bootstrap: at.saslSsl, ...ann, tls: { ca }, saslMechanism: "PLAIN" },
  ];
  const detected: string[] = [];
  for (const options of clients) detected.push(await protocolOf(options));
  expect(detected).toEqual(["grpc", "grpc", ...Array<string>(6).fill("kafka")]);
  expect(nodeWarnings).toEqual([]);
});

test.each([undefined, "kafka"] as const)(
  "with the protocol %s, the handshake names the server, by which proxies route",
  async (protocol) => {
    const { cert, key } = await files.authority.issue({ subject: "CN=proxy", names: ["broker.example"] });
    const names = new Set<unknown>();
    const endpoint = tls.createServer({ cert, key }, (socket) => {
      names.add(socket.servername);
      const upstream = net.connect(Number(at.plain.split(":")[1]), "127.0.0.1").on("error", () => {});
      socket.on("error", () => {}).on("close", () => upstream.destroy());
      socket.pipe(upstream).pipe(socket);
    });
    using proxy = await serve((socket) => endpoint.emit("connection", socket));
    await connect({ bootstrap: proxy.bootstrap, protocol, tls: { ca, serverName: "broker.example" } });
    expect([...names]).toEqual(["broker.example"]);
  },
);

test("a list with listeners of both kinds means gRPC", async () => {
  expect(await protocolOf({ bootstrap: [at.plain, at.grpc] })).toBe("grpc");
});

test("a proxy that says nothing before the whole HTTP/2 preface is not taken for Kafka", async () => {
  using proxy = await serve((socket) => {
    socket.once("data", (head: Buffer) => {
      if (head.length < 24) return;
      if (!head.includes("HTTP/2.0")) return void socket.end("HTTP/1.1 400 Bad Request\r\n\r\n");
      const upstream = net.connect(Number(at.grpc.split(":")[1]), "127.0.0.1").on("error", () => {});
      upstream.write(head);
      socket
        .on("close", () => upstream.destroy())
        .pipe(upstream)
        .pipe(socket);
    });
  });
  expect(await protocolOf({ bootstrap: proxy.bootstrap })).toBe("grpc");
});

test("a server that is silent or closes connections decides nothing, and gets no credentials", async () => {
  const received: Buffer[] = [];
  using silent = await serve((socket) => socket.on("data", (bytes: Buffer) => received.push(bytes)));
  using closing = await serve((socket) => socket.destroy());
  expect(await protocolOf({ bootstrap: [closing.bootstrap, silent.bootstrap, at.grpc], ...ann })).toBe("grpc");
  expect(Buffer.concat(received).toString()).not.toContain(ann.user);
});

test("each mistake in the address or the security options has its own error", async () => {
  using ssh = await serve((socket) => socket.write("SSH-2.0-OpenSSH_9.2\r\n"));
  const mistakes: [OttlaOptions, string][] = [
    [{ bootstrap: at.http }, "speaks HTTP/1.1 (perhaps it is Ottla's http.listeners"],
    [{ bootstrap: at.http, tls: { ca } }, "speaks HTTP/1.1 (perhaps it is Ottla's http.listeners"],
    [{ bootstrap: ssh.bootstrap }, 'is not a broker (it answers "SSH-2.0'],
    [{ bootstrap: at.grpc, protocol: "kafka" }, "speaks gRPC, not Kafka's protocol"],
    [{ bootstrap: at.grpc, protocol: "kafka", tls: { ca } }, "speaks gRPC, not Kafka's protocol"],
    [{ bootstrap: at.plain, protocol: "grpc" }, "does not speak gRPC"],
    [{ bootstrap: at.ssl }, "it accepts only encrypted connections; use the option tls"],
    [{ bootstrap: at.plain, tls: { ca } }, "it does not speak TLS; leave out the option tls"],
    [{ bootstrap: at.ssl, tls: true }, "signed by an authority that is not trusted here (option tls.ca"],
    [{ bootstrap: at.ssl, tls: { ca, serverName: "other" } }, "its certificate is for other host names"],
    [{ bootstrap: at.sasl }, "requires authentication with "],
    [{ bootstrap: at.plain, ...ann }, "does not use SASL: leave out the options user and password"],
    [{ bootstrap: at.sasl, ...ann, password: "wrong" }, 'refuses user "ann": Authentication failed'],
    [{ bootstrap: at.sasl, token: "abc" }, "does not offer the SASL mechanism OAUTHBEARER, only "],
  ];
  const outcomes = await Promise.all(mistakes.map(([options]) => connect(options, 20_000).catch((error: unknown) => error)));
  expect(outcomes).toMatchObject(mistakes.map(([, text]) => ({ retriable: false, message: expect.stringContaining(text) })));
});

test("SASL options that gRPC has no use for are reported", async () => {
  const logged: string[] = [];
  await connect({ bootstrap: at.grpc, ...ann, saslMechanism: "SCRAM-SHA-512", logger: loggerInto(logged) });
  expect(logged).toEqual(["the option saslMechanism has no effect, because this client speaks gRPC, which does not use SASL"]);
});
