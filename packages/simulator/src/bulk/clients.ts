import { Mirror, Side } from "@ottla/mirror";
import { backlogSize, readBacklog, writeBacklog } from "./backlog.ts";
import { FAR_CLIENT } from "./bulk-cluster.ts";
import { pathTo, type Stage } from "./stage.ts";

/** A mirror first describes the topics, their settings and their offsets on both sides, and creates its own. */
const MIRROR_SETUP_ROUND_TRIPS = 15;

/** Producers that share a slow link send a backlog. */
export async function produce(stage: Stage): Promise<void> {
  const { transfer, counts } = stage;
  using site = await stage.startCluster(1);
  await site.createTopic([1]);
  const clients = Array.from({ length: transfer.clients }, (_, at) => site.connectFar(`producer${at + 1}`));
  await stage.watch(pathTo(site.cluster, "node1", [FAR_CLIENT]), {
    ...backlogSize(transfer, clients.length),
    start: () => writeBacklog(stage, clients),
    progress: () => counts.acknowledged,
  });
}

/** Consumers that share a slow link read a backlog. */
export async function consume(stage: Stage): Promise<void> {
  const { transfer, counts } = stage;
  using site = await stage.startCluster(1);
  await site.createTopic([1]);
  await writeBacklog(stage, [site.near]);
  const clients = site.connectConsumers();
  await stage.watch(pathTo(site.cluster, FAR_CLIENT, ["node1"]), {
    ...backlogSize(transfer, clients.length),
    start: () => readBacklog(stage, clients),
    progress: () => counts.read,
  });
}

/** A mirror copies a backlog. Either its source or its target is behind a slow link. */
export async function mirror(stage: Stage): Promise<void> {
  const { transfer, run } = stage;
  using source = await stage.startCluster(1);
  using target = await stage.startCluster(1);
  await source.createTopic([1]);
  await writeBacklog(stage, [source.near]);
  const isSourceFar = run.random.below(2) === 0;
  run.trace.note(`the ${isSourceFar ? "source" : "target"} of the mirror is far away`);
  const start = async (): Promise<void> => {
    // The mirror ends with the machines that it runs on.
    const { signal } = new AbortController();
    const route = {
      source: new Side(isSourceFar ? source.connectFar("mirror") : source.near, signal),
      target: new Side(isSourceFar ? target.near : target.connectFar("mirror", "grpc"), signal),
      includes: () => true,
      includesGroup: () => true,
    };
    const onNotice = (text: string): void => run.trace.note(`the mirror reports: ${text}`);
    new Mirror(route, { bytesPerSecond: Infinity, copiesAccess: false, copySchemas: null, onNotice })
      .run()
      .catch((cause: unknown) => run.fail(new Error("The mirror has ended", { cause })));
  };
  await stage.watch(isSourceFar ? pathTo(source.cluster, FAR_CLIENT, ["node1"]) : pathTo(target.cluster, "node1", [FAR_CLIENT]), {
    ...backlogSize(transfer, transfer.partitions),
    setupRoundTrips: MIRROR_SETUP_ROUND_TRIPS,
    start,
    isDone: () => target.recordsAt(1) === transfer.records,
    progress: () => target.recordsAt(1),
  });
}
