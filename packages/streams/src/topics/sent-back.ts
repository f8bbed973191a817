// Dead letters that are sent back to a program arrive in a topic beside each of its inputs (ADR 0033). Its tasks read that topic as a
// second input of the same source steps.
import type { Ottla } from "@ottla/client";
import { SentBackTopics } from "@ottla/client/internal";
import { ChangedTopicError } from "../errors.ts";
import type { TopicLayout } from "./layout.ts";

/** Calls `onChange` when such a topic is created or deleted, because the tasks then have other inputs. */
export function watchSentBack({ inputs, sentBack }: TopicLayout, onChange: (error: ChangedTopicError) => void, signal: AbortSignal): void {
  const originals = [...inputs].flatMap(([topic, { isSentBack }]) => (isSentBack ? [] : topic));
  const names = (): Set<string> => new Set(sentBack.all.map(({ name }) => name));
  const before = names();
  const report = (): void => {
    const [changed = ""] = names().symmetricDifference(before);
    onChange(new ChangedTopicError(changed, "was created or deleted"));
  };
  void sentBack.watch(() => originals, report, signal);
}

export async function findSentBack(ottla: Ottla, id: string, inputs: readonly string[]): Promise<SentBackTopics> {
  const { cluster } = ottla.context;
  const found = new SentBackTopics(cluster, id);
  await found.look(inputs, cluster.closing);
  return found;
}
