import type { Host, MemoryHost } from "@ottla/host";
import { Gate, heldDialledConnection, heldSession, MessageFlow, ProcessClock } from "@ottla/testbed";

/** Returns a host that a test can freeze: while `gate` is held, the host's timers do not fire and its network messages wait. */
export function freezable(host: MemoryHost, gate: Gate): Host {
  const { network } = host;
  const [dial, dialFramed] = [network.dial.bind(network), network.dialFramed.bind(network)];
  const flow = new MessageFlow(host.clock, gate, new Gate());
  network.dial = async (...args) => heldSession(await dial(...args), flow);
  network.dialFramed = async (...args) => heldDialledConnection(await dialFramed(...args), flow);
  return { ...host, clock: new ProcessClock(host.clock, gate) };
}
