// The thread that renews the record locks of share consumers while the event loop of their program is blocked. Started by lock-thread.ts.
import { parentPort, workerData } from "node:worker_threads";
import type { Ottla } from "@ottla/client";
import type { MemberInfo, LockThreadData } from "./lock-thread.ts";

// `beats` is a counter in shared memory, which the main thread increments as long as its event loop runs.
const { beats } = workerData as LockThreadData;
const members = new Map<number, MemberInfo>();
/** A client for each member, created when the main event loop is first found blocked. */
const clients = new Map<number, Ottla>();
let lastBeat = -1;
let timer: NodeJS.Timeout | undefined;

// A message adds or updates a member; `member: null` removes it.
parentPort?.on("message", ({ id, member }: { readonly id: number; readonly member: MemberInfo | null }) => {
  if (member) members.set(id, member);
  else {
    members.delete(id);
    void clients.get(id)?.close();
    clients.delete(id);
  }
  scheduleCheck();
});

/** Renews all locks if the main thread's counter has not advanced since the last check. Runs four times per lock duration. */
function renewIfBlocked(): void {
  const beat = Atomics.load(beats, 0);
  const isBlocked = beat === lastBeat;
  lastBeat = beat;
  // The renewal is not awaited: a dead broker must not delay the next renewal at the other brokers.
  if (isBlocked) for (const [id, member] of members) void renewLocks(id, member);
  scheduleCheck();
}

function scheduleCheck(): void {
  clearTimeout(timer);
  if (members.size === 0) return;
  const lockMs = Math.min(...Array.from(members.values(), (member) => member.lockMs));
  timer = setTimeout(renewIfBlocked, lockMs / 4);
}

async function renewLocks(id: number, { options, group, memberId, nodes }: MemberInfo): Promise<void> {
  const { Ottla } = await import("@ottla/client");
  if (!members.has(id)) return;
  const client = clients.get(id) ?? new Ottla({ ...options, logger: false });
  clients.set(id, client);
  await client.keepLocks(group, memberId, nodes).catch(() => {}); // the next check retries
}
