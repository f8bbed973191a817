import type { StreamRecord } from "../record.ts";
import { Step, type StepContext, type TopicUse } from "../program/step.ts";

/** Handles a record whose windows are all closed: sends it to the topic for late records, or drops it if there is none. */
export function handleLate({ dropped, send }: StepContext, record: StreamRecord, topic: TopicUse | undefined): void {
  if (topic === undefined) dropped("late");
  else send(topic, record);
}

/**
 * Adds a step that only declares the topic for late records, so that the program creates that topic. The records themselves are sent by the
 * windowed step `windows`, with {@link handleLate}.
 */
export function addLateTopic(windows: Step, topic: TopicUse): Step {
  return new Step({ kind: "late", inputs: [windows], writes: topic, open: () => ({ take() {} }) });
}
