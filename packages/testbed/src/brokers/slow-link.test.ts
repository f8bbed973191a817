import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { SlowLink } from "./slow-link.ts";

test.for([
  { name: "a limited link", shape: { roundTripMs: 10, bytesPerSecond: 20_000_000, queueBytes: 10_000 } },
  { name: "an unlimited link", shape: "unlimited" },
] as const)("connections that share $name get all their bytes in order, and the link counts them", async ({ shape }) => {
  const echo = createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket)).listen(0, "127.0.0.1");
  await once(echo, "listening");
  const address = echo.address();
  if (address === null || typeof address === "string") throw new Error("The server has no port");
  try {
    await using link = new SlowLink(shape);
    const port = await link.relay({ to: address.port });
    const sent = [randomBytes(300_000), randomBytes(200_000), randomBytes(1)];
    const received = await Promise.all(sent.map((bytes) => buffer(connect(port, "127.0.0.1").end(bytes))));
    expect(received.map((bytes, index) => sent[index]?.equals(bytes))).toEqual([true, true, true]);
    expect([link.upBytes, link.downBytes]).toEqual([500_001, 500_001]);
  } finally {
    echo.close();
  }
});
