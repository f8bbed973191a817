import { type GroupMember, type Ottla, ProtocolError } from "@ottla/client";

/** The members of a program's group; none if the group does not exist.
 * @throws ProtocolError if no broker responds, or the program is not authorized to describe the group */
export async function membersOf(ottla: Ottla, id: string, signal?: AbortSignal): Promise<readonly GroupMember[]> {
  try {
    const groups = await ottla.admin().describeGroups([id], signal && { signal });
    return groups.flatMap(({ members }) => members);
  } catch (error) {
    if (error instanceof ProtocolError && error.error === "GROUP_ID_NOT_FOUND") return [];
    throw error;
  }
}
