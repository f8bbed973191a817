import { ManualClock, memoryHost, MemoryNetwork, NetworkError, type Session } from "@ottla/host";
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

test("a vote does not wait behind the records that are being sent to the same node", async () => {
  const clock = new ManualClock();
  const network = new MemoryNetwork(clock, "node-1");
  const peer = new MemoryNetwork(clock, "node-2", network.registry);
  network.setFault({ delayMs: 50, bytesPerSecond: 100_000, queueBytes: 10_000 });
  const arrived: string[] = [];
  const offered = [services.replication, services.raft].map((name) => {
    const read = async (session: Session) => {
      for await (const _ of session.frames) arrived.push(name);
    };
    return { name, accept: (session: Session) => (void read(session), {}) };
  });
  const { address } = await peer.listen({ host: "node-2", port: 9095 }, offered, { maxFrameBytes: Infinity, maxSessions: 2 });
  const dial = async (service: string) => {
    const dialled = dialNode({ network, clock, processId: "p", tls: null }, address, 2, service, {}, new AbortController().signal);
    await clock.advance(1000);
    return dialled;
  };
  const [records, votes] = [await dial(services.replication), await dial(services.raft)];
  await Promise.all([records.send([new Uint8Array(500_000)]), votes.send([new Uint8Array(1)])]);
  await clock.advance(10_000);
  expect(arrived).toEqual([services.raft, services.replication]);
});
