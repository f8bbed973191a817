// The thread that acts for share consumers while the event loop of their program is blocked. Started by lock-thread.ts.
import { parentPort, workerData } from "node:worker_threads";
import type { Ottla } from "../ottla.ts";
import type { MemberInfo, LockThreadData } from "./lock-thread.ts";
import type { StandIn } from "./stand-in.ts";

/** After the event loop has been blocked for this long, the records that wait behind it are released. */
const TAKE_OVER_AFTER_MS = 500;
/** The thread checks the event loop at least this often within one lock duration. */
const CHECKS_PER_LOCK = 4;
const HEARTBEAT_MS = 5_000;

// `beats` is a counter in shared memory, which the main thread increments as long as its event loop runs.
const { beats } = workerData as LockThreadData;
const members = new Map<number, MemberInfo>();
/** A client for each member, created when the main event loop is first found blocked. */
const clients = new Map<number, { readonly ottla: Ottla; readonly standIn: StandIn }>();
let lastBeat = -1;
let blockedMs = 0;
let sinceHeartbeatMs = 0;
let timer: NodeJS.Timeout | undefined;

// A message adds or updates a member; `member: null` removes it.
parentPort?.on("message", ({ id, member }: { readonly id: number; readonly member: MemberInfo | null }) => {
  if (member) members.set(id, member);
  else {
    members.delete(id);
    void clients.get(id)?.ottla.close();
    clients.delete(id);
  }
  scheduleCheck();
});

function scheduleCheck(): void {
  clearTimeout(timer);
  if (members.size === 0) return;
  const intervalMs = Math.min(TAKE_OVER_AFTER_MS, ...Array.from(members.values(), ({ lockMs }) => lockMs / CHECKS_PER_LOCK));
  timer = setTimeout(() => {
    check(intervalMs);
    scheduleCheck();
  }, intervalMs);
}

function check(elapsedMs: number): void {
  const beat = Atomics.load(beats, 0);
  const isBlocked = beat === lastBeat;
  lastBeat = beat;
  blockedMs = isBlocked ? blockedMs + elapsedMs : 0;
  sinceHeartbeatMs = isBlocked ? sinceHeartbeatMs + elapsedMs : 0;
  if (!isBlocked) return;
  // Nothing is awaited: a dead broker must not delay the next renewal at the other brokers.
  if (blockedMs >= TAKE_OVER_AFTER_MS) for (const [id, member] of members) void takeOver(id, member, beat);
  // Each check renews the locks, because a broker waits only a few seconds for a member whose connection was reset.
  for (const [id, member] of members) void standInFor(id, member).then((standIn) => standIn?.renewLocks(member));
  if (sinceHeartbeatMs < HEARTBEAT_MS) return;
  sinceHeartbeatMs = 0;
  for (const [id, member] of members) void standInFor(id, member).then((standIn) => standIn?.heartbeat(member));
}

async function takeOver(id: number, member: MemberInfo, beat: number): Promise<void> {
  const standIn = await standInFor(id, member);
  const isStillBlocked = (): boolean => Atomics.load(beats, 0) === beat;
  if (await standIn?.releaseUnstarted(member, isStillBlocked)) parentPort?.postMessage(id);
  await standIn?.followLeaders(member, isStillBlocked);
}

/** Resolves with undefined if the member was removed meanwhile. */
async function standInFor(id: number, { options, started }: MemberInfo): Promise<StandIn | undefined> {
  const { Ottla } = await import("../ottla.ts");
  if (members.has(id) && !clients.has(id)) {
    // Share groups need gRPC, which has no use for the SASL options.
    const ottla = new Ottla({ ...options, protocol: "grpc", saslMechanism: undefined, saslExtensions: undefined, logger: false });
    clients.set(id, { ottla, standIn: ottla.standIn(started) });
  }
  return clients.get(id)?.standIn;
}
