import { STREAM_TIME_MEANING } from "../state/step-time.ts";
import type { Plan, Stage } from "./plan.ts";
import { beforeTimedSteps } from "./timing.ts";

type LinkedStage = Pick<Stage, "steps" | "sourceSteps" | "stores">;

/**
 * Finds the "held" internal topics: the stream time of their readers waits for that of their writers. A topic is held if a step
 * downstream of it uses stream time.
 * @returns the stage that writes each of them
 */
export function heldTopics<S extends LinkedStage>(
  plan: Pick<Plan, "topicNames"> & { readonly stages: readonly S[] },
): ReadonlyMap<string, S> {
  const { stages, topicNames } = plan;
  const links = stages.flatMap((writer) =>
    writer.steps.flatMap((sink) => {
      const { writes } = sink;
      const topic = writes?.isInternal === true ? topicNames.get(writes) : undefined;
      const reader = topic === undefined ? undefined : stages.find(({ sourceSteps }) => sourceSteps.has(topic));
      return topic === undefined || reader === undefined ? [] : [{ topic, sink, writer, reader }];
    }),
  );
  const downstreamOf = (first: S): ReadonlySet<S> => {
    const found = new Set([first]);
    for (const stage of found) for (const { writer, reader } of links) if (writer === stage) found.add(reader);
    return found;
  };
  const acyclic = links.filter(({ writer, reader }) => !downstreamOf(reader).has(writer));
  const usesStreamTime = (stage: S): boolean =>
    stage.stores.some(({ meaning }) => meaning === STREAM_TIME_MEANING) ||
    acyclic.some(({ writer, reader }) => writer === stage && usesStreamTime(reader));
  // In a cycle every stage is downstream of every other, so there the steps decide.
  const timed = beforeTimedSteps(stages.flatMap(({ steps }) => steps));
  const held = links.filter((link) => timed.has(link.sink) || (acyclic.includes(link) && usesStreamTime(link.reader)));
  return new Map(held.map(({ topic, writer }) => [topic, writer]));
}

/** Whether records that a stage writes to held topics can return to it, as in a foreign-key join.
 * @param held the result of {@link heldTopics} */
export function isInCycle<S extends LinkedStage>(stage: S, held: ReadonlyMap<string, S>): boolean {
  const writersOf = ({ sourceSteps }: S): S[] => [...sourceSteps.keys()].flatMap((topic) => held.get(topic) ?? []);
  const upstream = new Set(writersOf(stage));
  for (const other of upstream) for (const writer of writersOf(other)) upstream.add(writer);
  return upstream.has(stage);
}
