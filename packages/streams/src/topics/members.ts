import { type GroupMember, type Ottla, ProtocolError } from "@ottla/client";

/** The members of a program's group; none if the group does not exist.
 * @returns null if the brokers run an earlier version, which cannot describe groups
 * @throws ProtocolError if no broker responds, or the program is not authorized to describe the group */
export async function membersOf(ottla: Ottla, id: string, signal?: AbortSignal): Promise<readonly GroupMember[] | null> {
  try {
    const groups = await ottla.admin().describeGroups([id], signal && { signal });
    return groups.flatMap(({ members }) => members);
  } catch (error) {
    if (error instanceof ProtocolError && error.error === "GROUP_ID_NOT_FOUND") return [];
    if (error instanceof ProtocolError && error.error === "UNSUPPORTED_VERSION") return null;
    throw error;
  }
}
