import { isRegExp } from "node:util/types";
import { patternSkipsTopic } from "@ottla/protocol";
import type { Consumer, ConsumerConfig } from "../api/consumer.ts";
import { KafkaJSNonRetriableError } from "../api/errors.ts";
import { describeGroup } from "../session/describe-group.ts";
import { listOf, nameOf, wholeNumber } from "../session/options.ts";
import { type Connection, Session, type Shared } from "../session/session.ts";
import { toAssignment } from "./assigners.ts";
import { Run } from "./run.ts";
import { consumerSettings, runSettings } from "./settings.ts";

export function createConsumer(shared: Shared, config: ConsumerConfig): Consumer {
  const session = new Session("consumer", shared, config);
  const settings = consumerSettings(session, config);
  const subscription = new Map<string, boolean>();
  let current: Run | null = null;
  let stopped = Promise.resolve();
  let stoppedMember: Run["member"] = null;

  function requireRun(action: string): Run {
    if (current === null || current.hasEnded) throw notRunning(action);
    return current;
  }

  function setPaused(selection: Parameters<Consumer["pause"]>[0] | undefined, isPaused: boolean): void {
    const checked = listOf("topics", selection ?? []).map(({ topic, partitions }) => ({
      topic: nameOf("topic", topic),
      partitions: partitions === undefined ? undefined : listOf("partitions", partitions).map((each) => wholeNumber("partition", each)),
    }));
    const { controls } = requireRun(isPaused ? "pause" : "resume");
    for (const { topic, partitions } of checked) controls.setPaused(topic, partitions, isPaused);
  }

  /** A callback that awaits the stop, or the run after it, would wait for itself, so for such a caller this resolves early. */
  function waitUnlessInCallback(done: Promise<void>): Promise<void> {
    return stoppedMember?.connection.ottla.context.callbacks.waitUnlessAwaitedByCallback(done) ?? done;
  }

  function stopAnd(finish: () => Promise<void>): Promise<void> {
    stoppedMember = current?.member ?? stoppedMember;
    // kafkajs schedules its restart after the listeners of CRASH, so a stop in one of them does not cancel it.
    stopped = current === null || current.isAnnouncingRestart ? finish() : current.stop().then(finish);
    return waitUnlessInCallback(stopped);
  }

  return {
    ...session.instrumentation,
    connect: () => session.connect(),
    disconnect: () => stopAnd(() => session.disconnect()),
    stop: () => stopAnd(async () => {}),
    describeGroup: () => describeGroup(session, config.groupId),
    pause: (selection) => setPaused(selection, true),
    resume: (selection) => setPaused(selection, false),

    async subscribe(given) {
      if (current?.isConsuming) throw new KafkaJSNonRetriableError("Cannot subscribe while the consumer is running: call stop first");
      shared.ignored.check(given, ["topic", "topics", "fromBeginning"]);
      const { topic, topics = [topic], fromBeginning = false }: { topic?: unknown; topics?: unknown[]; fromBeginning?: boolean } = given;
      const patterns = listOf("topics", topics).filter(isRegExp);
      const names = topics.filter((each) => !isRegExp(each)).map((each) => nameOf("topic", each));
      await session.call(async (connection) => {
        // Names count before the first `await`, for programs that call `run` without waiting for this call.
        for (const name of names) subscription.set(name, fromBeginning);
        for (const name of await matchingTopics(connection, patterns)) subscription.set(name, fromBeginning);
        await Promise.all(names.map((name) => connection.topics.load(name)));
      });
    },

    async run(given = {}) {
      if (current?.isConsuming)
        return session.logger.warn("The consumer is already running, so this call of run has no effect", { groupId: config.groupId });
      const run = runSettings(given, shared.ignored);
      // A run that waits for its restart is replaced.
      void current?.stop();
      current = new Run({ session, settings, run, subscription }, stopped);
      await waitUnlessInCallback(current.started);
    },

    paused() {
      const paused = current?.member?.assigned.all.filter((owned) => current?.controls.isPaused(owned)) ?? [];
      const byTopic = toAssignment(paused.toSorted((one, other) => one.partition - other.partition));
      return Object.entries(byTopic).map(([topic, partitions]) => ({ topic, partitions }));
    },

    seek({ topic, partition, offset }) {
      const at = { topic: nameOf("topic", topic), partition: wholeNumber("partition", partition) };
      const target = wholeNumber("offset", offset, -2);
      requireRun("seek").seek(at, target);
    },

    async commitOffsets(given) {
      const offsets = listOf("offsets", given ?? []).map(({ topic, partition, offset, metadata = null }) => ({
        topic,
        partition,
        offset,
        metadata,
      }));
      const run = requireRun("commit");
      if (!run.hasStarted) await run.started;
      if (run.member === null) throw notRunning("commit");
      await run.member.committer.commit(offsets);
    },
  };
}

function notRunning(action: string): Error {
  return new KafkaJSNonRetriableError(`Cannot ${action}: the consumer is not running; call run first`);
}

async function matchingTopics({ cluster }: Connection, patterns: readonly RegExp[]): Promise<string[]> {
  if (patterns.length === 0) return [];
  const value = { names: [], topicIds: [], allTopics: true, allowAutoCreation: false };
  const { topics } = await cluster.call("metadata", { case: "metadata", value });
  // Unlike `test`, `search` keeps no state in an expression with the flag g.
  return topics
    .map(({ name }) => name)
    .filter((name) => patterns.some((pattern) => name.search(pattern) >= 0 && !patternSkipsTopic(pattern.source, name)));
}
