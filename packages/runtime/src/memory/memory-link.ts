import { connect, PairedSession, type SessionEnd } from "../session-pair.ts";
import type { Reason } from "../network.ts";
import type { MemoryNetwork } from "./memory-network.ts";
import type { MemoryWire } from "./memory-wire.ts";

interface End {
  readonly machine: MemoryNetwork;
  readonly session: PairedSession;
  /** Carries the messages that this end sends. */
  readonly wire: MemoryWire;
}

interface EndOptions extends SessionEnd {
  readonly machine: MemoryNetwork;
  readonly wire: MemoryWire;
}

/** A session between two simulated machines: the end that dialled and the end that accepted. */
export class MemoryLink {
  readonly dialling: End;
  readonly accepting: End;

  constructor(service: string, dialledAddress: string, dialling: EndOptions, accepting: EndOptions) {
    const diallingSession = new PairedSession(service, dialledAddress, "dialling", dialling);
    const acceptingSession = new PairedSession(service, dialling.machine.hostName, "accepting", accepting);
    dialling.wire.reverse = accepting.wire;
    accepting.wire.reverse = dialling.wire;
    connect(diallingSession, acceptingSession);
    this.dialling = { machine: dialling.machine, session: diallingSession, wire: dialling.wire };
    this.accepting = { machine: accepting.machine, session: acceptingSession, wire: accepting.wire };
  }

  /** The end that is not on `machine`; the dialling end if both ends are on it. */
  remoteEnd(machine: MemoryNetwork): End {
    return this.accepting.machine === machine ? this.dialling : this.accepting;
  }

  /** Ends both sides; frames in flight are lost.
   * @param code ETIMEDOUT if one side stopped responding */
  breakOff(message: string, code?: string): void {
    const reason: Reason = { kind: "reset", ...(code !== undefined && { code }), message };
    this.dialling.wire.cut();
    this.accepting.wire.cut();
    this.dialling.session.end(reason);
    this.accepting.session.end(reason);
  }
}
