import { GroupError, type Ottla, ProtocolError } from "@ottla/client";
import { type Clock, delay } from "@ottla/host";
import { membersOf } from "../topics/members.ts";

const RETRY_MS = 1_000;

interface FormerMember {
  readonly group: string;
  readonly instanceId: string;
  readonly memberId: string;
}

/**
 * A member of a classic group notices by itself that its session has expired, before a broker can tell it that it was replaced. Joining as
 * a new member would then fence the successor, so this asks first. It waits while the cluster is unavailable, until the signal aborts.
 * @throws GroupError if another member has the instance id
 */
export async function requireNoSuccessor(ottla: Ottla, clock: Clock, former: FormerMember, signal: AbortSignal): Promise<void> {
  const { group, instanceId, memberId } = former;
  while (!signal.aborted) {
    // After a lasting error, the next join reports the cause.
    const members = await membersOf(ottla, group, signal).catch((error: unknown) =>
      error instanceof ProtocolError && error.retriable ? ("unavailable" as const) : null,
    );
    if (members !== "unavailable") {
      if (!members?.some((each) => each.instanceId === instanceId && each.memberId !== memberId)) return;
      const why = `another process has taken over instanceId "${instanceId}". Give each running process its own`;
      throw new GroupError("FENCED_INSTANCE_ID", group, `Cannot join group "${group}" again: ${why}`);
    }
    await delay(clock, RETRY_MS, signal).catch(() => {});
  }
}
