import type { StreamMember } from "@ottla/client/internal";
import { assignTasks, type MemberTasks, type pb } from "@ottla/protocol";
import { partitionName } from "../task/input.ts";

type ClassicAssignor = StreamMember["classicAssignor"];

/** A later version may add fields to the user data. One that changes the meaning of a field must offer an assignor with another name. */
const VERSION = 1;

/**
 * The task assignor for Kafka's classic group protocol, in which the group's leader computes the assignment. Each member sends its tasks
 * as JSON in the user data of its subscription.
 * @param tasks returns the stages of this process, and the tasks that it could take over at once
 */
export function classicTaskAssignor(tasks: () => pb.Tasks): ClassicAssignor {
  return {
    name: "ottla-tasks",
    isCooperative: true,
    userData: () => Buffer.from(JSON.stringify({ version: VERSION, ...tasks() })),
    assign(members, partitionCounts) {
      const assignees = members.map(({ id, topics, owned, userData }) => {
        const ownedNames = new Set(owned.map(partitionName));
        const has = (topic: string, partition: number): boolean => ownedNames.has(partitionName({ topic, partition }));
        return { id, topics: new Set(topics), currentTarget: { has }, tasks: tasksOf(userData) };
      });
      const targets = assignTasks(assignees, partitionCounts);
      return new Map(Array.from(targets, ([id, partitions]) => [id, partitions.map(([topic, partition]) => ({ topic, partition }))]));
    },
  };
}

/** @returns null for unreadable user data, which must not keep the other members from getting their tasks */
function tasksOf(userData: Uint8Array | null): MemberTasks<string> | null {
  try {
    const { stages, keepsCopies } = JSON.parse(Buffer.from(userData ?? []).toString()) as pb.Tasks;
    return { stages: stages.map(({ topics, prepared }) => ({ topics: [...topics], prepared: new Set(prepared) })), keepsCopies };
  } catch {
    return null;
  }
}
