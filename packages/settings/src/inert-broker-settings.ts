import { inertTopicSettings } from "./inert-topic-settings.ts";
import { double, int, long, string } from "./setting-types.ts";
import type { Setting } from "./setting.ts";

function threads(count: number, work: string): Setting<number> {
  return int({ default: count, min: 1, doc: `The number of threads for ${work}. Ottla has no such thread pool.` });
}

const kerberos = "A Kerberos setting. Ottla does not support Kerberos.";

/** Maps a broker setting to the topic setting whose default it is in Kafka. Neither has an effect in Ottla. */
const topicSettingNames = {
  "log.index.size.max.bytes": "segment.index.bytes",
  "log.preallocate": "preallocate",
  "log.roll.jitter.ms": "segment.jitter.ms",
  "log.segment.delete.delay.ms": "file.delete.delay.ms",
};

/**
 * Settings that Kafka's tools may change for a running broker, but that have no effect in Ottla. Their values are checked, stored and
 * shown.
 */
export const inertBrokerSettings: ReadonlyMap<string, Setting<unknown>> = new Map<string, Setting<unknown>>([
  ...Object.entries(topicSettingNames).flatMap(([name, topicName]): [string, Setting<unknown>][] => {
    const setting = inertTopicSettings.get(topicName);
    return setting === undefined ? [] : [[name, setting]];
  }),
  ...Object.entries({
    "background.threads": threads(10, "background tasks"),
    "log.cleaner.threads": threads(1, "compaction"),
    "num.io.threads": threads(8, "requests"),
    "num.network.threads": threads(3, "the network"),
    "num.recovery.threads.per.data.dir": threads(2, "recovery"),
    "num.replica.fetchers": threads(1, "replication"),
    "log.cleaner.io.buffer.load.factor": double({
      default: 0.9,
      min: 0,
      max: 1,
      doc: "The load factor of compaction's deduplication buffer.",
    }),
    "log.cleaner.io.buffer.size": int({ default: 524_288, min: 0, doc: "The size of compaction's I/O buffers." }),
    "sasl.kerberos.kinit.cmd": string({ default: "/usr/bin/kinit", allowEmpty: false, doc: kerberos }),
    "sasl.kerberos.min.time.before.relogin": long({ default: 60_000, doc: kerberos }),
    "sasl.kerberos.principal.to.local.rules": string({ default: "DEFAULT", allowEmpty: false, doc: kerberos }),
    "sasl.kerberos.service.name": string({ default: "", allowEmpty: true, doc: kerberos }),
    "sasl.kerberos.ticket.renew.jitter": double({ default: 0.05, min: 0, max: 1, doc: kerberos }),
    "sasl.kerberos.ticket.renew.window.factor": double({ default: 0.8, min: 0, max: 1, doc: kerberos }),
    "metric.reporters": string({
      default: "",
      allowEmpty: true,
      doc: "Java classes that report metrics. Ottla serves its metrics at /metrics.",
    }),
  }),
]);
