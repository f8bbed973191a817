import { execFile } from "node:child_process";
import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { KafkaProcess } from "../../../test/rigs/kafka/kafka-process.ts";

/** Starts Kafka with the plugin of its own tests, LocalTieredStorage, which keeps segments in a directory. Maven downloads it. */
export async function startTieredKafka(libs: string, directory: string): Promise<KafkaProcess> {
  const version = (await readdir(libs)).map((jar) => /^kafka-storage-(\d.*)\.jar$/.exec(jar)?.[1]).find((found) => found !== undefined);
  const [plugin, tier] = [join(directory, "plugin"), join(directory, "tier")];
  await mkdir(tier, { recursive: true });
  const artifact = `-Dartifact=org.apache.kafka:kafka-storage:${version}:jar:test`;
  await promisify(execFile)("mvn", ["-q", "-B", "dependency:copy", artifact, `-DoutputDirectory=${plugin}`], { cwd: directory });
  return KafkaProcess.start(libs, join(directory, "node"), {
    fresh: true,
    settings: {
      "remote.log.storage.system.enable": "true",
      "remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
      "remote.log.storage.manager.class.path": `${plugin}/*`,
      "rsm.config.dir": tier,
      "remote.log.metadata.manager.listener.name": "PLAINTEXT",
      "rlmm.config.remote.log.metadata.topic.replication.factor": "1",
      "rlmm.config.remote.log.metadata.topic.min.isr": "1",
      "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
      "remote.log.manager.task.interval.ms": "500",
      "log.retention.check.interval.ms": "500",
      "log.initial.task.delay.ms": "500",
    },
  });
}
