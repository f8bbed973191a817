// The longest time between two acknowledgements that an idempotent librdkafka producer sees when the leader of its partition is killed
// (SIGKILL): three nodes, replication factor 3, acks=all, flush policy commit. --rounds N kills of a leader that does not lead the
// controllers, then N of one that does
import { Ottla } from "@ottla/client";
import { ClusterProcesses } from "../test/rigs/cluster-processes.ts";
import { LedPartition } from "./support/led-partition.ts";
import { LibrdkafkaGapMeter } from "./support/librdkafka.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine } from "./support/report.ts";

const topic = "failover";
const { rounds, directory } = await benchOptions();
console.log(machine());
await using cluster = await ClusterProcesses.start({ directory });
await using client = new Ottla({ bootstrap: cluster.bootstrap });
const admin = client.admin();
await admin.createTopic({ name: topic, partitions: 1, replicationFactor: 3 });
const partition = new LedPartition(admin, topic);
for (const alsoController of [false, true]) {
  const gaps: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const victim = await partition.leaderThatIs(alsoController);
    // A producer that lost the next leader, too, within the last seconds would keep away from it (reconnect.backoff.max.ms): each kill has
    // its own.
    const meter = new LibrdkafkaGapMeter(cluster.kafkaBootstrap.join(","), topic);
    await meter.reached(200);
    meter.reset();
    await cluster.killNode(victim);
    await meter.reached(100);
    gaps.push(meter.longestMs);
    await meter.stop();
    await cluster.startNode(victim);
    await partition.untilInSync();
  }
  console.log(line(`longest gap, leader killed${alsoController ? " that was the controller leader too" : ""}`, gaps, "ms"));
}
