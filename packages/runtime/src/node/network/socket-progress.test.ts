import { once } from "node:events";
import net from "node:net";
import tls from "node:tls";
import { expect, test } from "vitest";
import { bytesTakenBySystem } from "./socket-progress.ts";

/** More than the operating system buffers. */
const WRITE_BYTES = 48 << 20;
/** A pre-shared key spares the test a certificate. */
const psk = Buffer.alloc(32, 1);
const ciphers = { ciphers: "PSK+HIGH", maxVersion: "TLSv1.2" } as const;

test.each(["TCP", "TLS"])("one large write over %s advances while the peer reads it", async (kind) => {
  const server = kind === "TCP" ? net.createServer() : tls.createServer({ ...ciphers, pskCallback: () => psk });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = { host: "127.0.0.1", port: (server.address() as net.AddressInfo).port };
  const accepted = once(server, kind === "TCP" ? "connection" : "secureConnection");
  const reader =
    kind === "TCP"
      ? net.connect(address)
      : tls.connect({ ...address, ...ciphers, pskCallback: () => ({ psk, identity: "test" }), checkServerIdentity: () => undefined });
  const [writer] = (await accepted) as [net.Socket];
  writer.on("error", () => {}).write(Buffer.alloc(WRITE_BYTES));
  let readBytes = 0;
  for await (const { length } of reader.iterator({ destroyOnReturn: false })) if ((readBytes += length) > WRITE_BYTES / 4) break;
  expect(bytesTakenBySystem(writer)).toBeGreaterThanOrEqual(readBytes);
  expect(bytesTakenBySystem(writer)).toBeLessThan(WRITE_BYTES);
  for (const socket of [reader, writer]) socket.destroy();
  server.close();
});
