import { memoryHost, NetworkError } from "@ottla/host";
import { services } from "@ottla/protocol";
import { expect, test, vi } from "vitest";
import type { NodeTls } from "../tls/listener-security.ts";
import { dialNode } from "./dial.ts";

const tlsFailure = { code: "CLOSED_AFTER_HANDSHAKE", message: "" };
const closed = new NetworkError({ kind: "unreachable", code: "TLS_FAILED", tls: tlsFailure, message: "closed after the handshake" });
const refused = new NetworkError({ kind: "refused", message: "nothing listens there" });

test.each([
  ["stops during the handshake gets no", refused, 0],
  ["closes every connection gets a", closed, 1],
])("a peer that %s warning about certificates", async (_, later, warnings) => {
  const { network, clock } = memoryHost();
  vi.spyOn(network, "dial").mockRejectedValueOnce(closed).mockRejectedValue(later);
  const tls = { dial: {} as NodeTls["dial"], required: true, warn: vi.fn<NodeTls["warn"]>() };
  const dialled = dialNode(
    { network, clock, processId: "p", tls },
    { host: "node-2", port: 9095 },
    2,
    services.replication,
    {},
    new AbortController().signal,
  );
  await expect(dialled).rejects.toBe(later);
  expect(tls.warn).toHaveBeenCalledTimes(warnings);
});
