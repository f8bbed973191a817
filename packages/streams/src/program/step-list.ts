import { STREAM_TIME_MEANING } from "../state/step-time.ts";
import type { Plan } from "./plan.ts";
import type { TopicUse } from "./step.ts";

/** The description of a step that a process publishes for tools such as the console. Fields that do not apply are omitted. */
export interface ListedStep {
  readonly kind: string;
  /** The zero-based number of the step's stage. The steps of a stage are connected without a topic between them. */
  readonly stage: number;
  /** The list indexes of the step's inputs. */
  readonly from?: readonly number[];
  /** The full name of the topic that the step reads. */
  readonly reads?: string;
  /** The topic of the global table that it looks values up in. */
  readonly looksIn?: string;
  readonly writes?: string;
  /** The names of the stores with its state. */
  readonly stores?: readonly string[];
}

/** Lists the steps of a program, each after its inputs.
 * @param id the id of the program, which prefixes the names of its internal topics */
export function listSteps({ stages, topicNames }: Plan, id: string): ListedStep[] {
  const steps = stages.flatMap((stage, number) => stage.steps.map((step) => ({ step, stage: number })));
  const indexes = new Map(steps.map(({ step }, index) => [step, index]));
  const nameOf = (topic: TopicUse): string => (topic.isInternal ? `${id}-${topicNames.get(topic)}` : topic.name);
  return steps.map(({ step: { kind, inputs, reads, writes, looksIn, stores }, stage }) => {
    const from = inputs.flatMap((input) => indexes.get(input) ?? []);
    // Stores that hold only a step's stream time are not listed.
    const names = stores.flatMap(({ name, meaning }) => (meaning === STREAM_TIME_MEANING ? [] : [name]));
    return {
      kind,
      stage,
      ...(from.length > 0 && { from }),
      ...(reads !== null && { reads: nameOf(reads) }),
      ...(looksIn !== null && { looksIn: looksIn.topic.name }),
      ...(writes !== null && { writes: nameOf(writes) }),
      ...(names.length > 0 && { stores: names }),
    };
  });
}
