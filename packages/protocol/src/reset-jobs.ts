import { plural } from "./group-verdict/verdict.ts";

/** What a reset of a share group does in all its partitions, in words that follow "would". */
export function describeResetJobs(partitions: readonly Readonly<Record<"dropped" | "repeated" | "kept", number>>[]): string {
  const effect = (verb: string, field: "dropped" | "repeated" | "kept", kind: string): string[] => {
    const total = partitions.reduce((sum, each) => sum + each[field], 0);
    return total === 0 ? [] : [`${verb} ${plural(total, `${kind} job`, `${kind} jobs`)}`];
  };
  const changes = [...effect("drop", "dropped", "unfinished"), ...effect("repeat", "repeated", "finished")];
  return [...(changes.length === 0 ? ["neither drop nor repeat a job"] : changes), ...effect("keep", "kept", "older unfinished")].join(
    ", and ",
  );
}
