import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { callAdmin } from "../api.ts";
import { CommandLine, Dialog, ErrorMessage, Loading } from "../components.tsx";
import { bytes, count, plural } from "../format.ts";
import { linkTo } from "../route.ts";
import { npxCommand } from "../shell.ts";
import { type Column, numberColumn, SortedTable } from "../sorted-table.tsx";
import { usePolled } from "../use-polled.ts";
import { Dated } from "../verdict.tsx";
import { loadLocalStarts, loadOffsets, partitionCount, pauseMsFor, type Topic, useReplicaSizes } from "./partition-facts.ts";

type Partition = Topic["partitions"][number];

export function Partitions({ topic, isTiered, changed }: { topic: string; isTiered: boolean; changed(): void }): JSX.Element {
  const described = usePolled(
    () => callAdmin("describeTopics", [topic]),
    (latest = []) => pauseMsFor(partitionCount(latest)),
    topic,
  );
  const partitions = described.value?.[0]?.partitions;
  // Apart from the description, so that leaders and replicas are shown while a leader does not answer.
  const offsets = usePolled(
    () => loadOffsets(described.value ?? []),
    () => pauseMsFor(partitions?.length ?? 0),
    `${topic}/${partitions?.length}`,
  );
  const localStarts = usePolled(
    async () => (isTiered && described.value?.[0] ? await loadLocalStarts(described.value[0]) : null),
    () => pauseMsFor(partitions?.length ?? 0),
    `${topic}/${partitions?.length}/${isTiered}`,
  ).value;
  const replicas = useReplicaSizes()?.get(topic) ?? [];
  // The id of the topic when the dialog was opened.
  const [addingTo, setAddingTo] = useState<string | null>(null);
  if (partitions === undefined) return described.error === null ? <Loading when /> : <ErrorMessage text={described.error} />;

  const ranges = offsets.value?.get(topic);
  const sizes = new Map(replicas.map(({ nodeId, partition, sizeBytes }) => [`${nodeId}/${partition}`, sizeBytes]));
  const sizeOf = ({ leader, partition }: Partition): number | undefined => sizes.get(`${leader}/${partition}`);
  const recordsOf = ({ partition }: Partition): number | undefined => {
    const range = ranges?.get(partition);
    return range && range.end - range.start;
  };
  const columns: Column<Partition>[] = [
    { title: "Partition", sortBy: ({ partition }) => partition, cell: ({ partition }) => partition },
    {
      title: "Leader",
      sortBy: ({ leader }) => leader,
      cell: ({ leader }) => (leader < 0 ? <span class="badge failed">none</span> : <a href={linkTo(["brokers", leader])}>{leader}</a>),
    },
    { title: "Replicas", hidesOnPhone: true, sortBy: (each) => each.replicas.join(), cell: (each) => each.replicas.join(", ") },
    {
      title: "In sync",
      hidesOnPhone: true,
      sortBy: ({ inSyncReplicas }) => inSyncReplicas.length,
      cell: ({ inSyncReplicas, replicas: all }) => (
        <>
          {inSyncReplicas.join(", ")}
          {inSyncReplicas.length < all.length ? <span class="badge warns">{all.length - inSyncReplicas.length} out of sync</span> : null}
        </>
      ),
    },
    { ...numberColumn<Partition>("Start offset", ({ partition }) => ranges?.get(partition)?.start, count), hidesOnPhone: true },
    ...(isTiered
      ? [{ ...numberColumn<Partition>("Local start", ({ partition }) => localStarts?.get(partition), count), hidesOnPhone: true }]
      : []),
    { ...numberColumn<Partition>("End offset", ({ partition }) => ranges?.get(partition)?.end, count), hidesOnPhone: true },
    numberColumn("Records (at most)", recordsOf, count),
    numberColumn(isTiered ? "Local size" : "Size", sizeOf, bytes),
  ];
  const added = (): void => {
    described.reload();
    changed();
  };
  return (
    <>
      <div class="buttons topic-actions changes">
        <button type="button" onClick={() => setAddingTo(described.value?.[0]?.id ?? null)}>
          Add partitions…
        </button>
      </div>
      <ErrorMessage text={described.error ?? offsets.error} />
      <Dated freshness={described.freshness}>
        <SortedTable
          label="Partitions"
          columns={columns}
          rows={partitions}
          keyOf={({ partition }) => partition}
          order={{ by: "Partition" }}
        />
      </Dated>
      <CommandLine text={npxCommand("topic describe", [topic])} />
      {addingTo === null ? null : (
        <AddPartitions topic={topic} id={addingTo} current={partitions.length} added={added} close={() => setAddingTo(null)} />
      )}
    </>
  );
}

function AddPartitions({
  topic,
  id,
  current,
  added,
  close,
}: {
  topic: string;
  id: string;
  current: number;
  added(): void;
  close(): void;
}): JSX.Element {
  const [total, setTotal] = useState(String(current + 1));
  const [force, setForce] = useState(false);
  const run = async (): Promise<void> => {
    await callAdmin("createPartitions", topic, Number(total), { force, ifTopicId: id });
    added();
  };
  return (
    <Dialog
      title={`Add partitions to ${topic}`}
      action="Add partitions"
      command={npxCommand("topic alter", [topic], ["--partitions", total, ...(force ? ["--force"] : [])])}
      run={run}
      close={close}
    >
      <label>
        New total; the topic has {plural(current, "partition")}
        <input type="number" required min={current + 1} value={total} onInput={(event) => setTotal(event.currentTarget.value)} />
      </label>
      <p class="topic-warning">
        <b>Keys will go to other partitions.</b> Existing records stay where they are, so a key's new records may be read before its older
        ones. This also affects compaction, and the joins and state of stream applications. Partitions cannot be removed.
      </p>
      <label class="check">
        <input type="checkbox" checked={force} onChange={(event) => setForce(event.currentTarget.checked)} /> Force: add them even if that
        breaks the order of a share group's waiting jobs, ends a stream application, or leaves stale values in a compacted topic
      </label>
    </Dialog>
  );
}
