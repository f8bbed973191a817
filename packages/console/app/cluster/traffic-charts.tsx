import type { ClusterNode } from "@ottla/client";
import type { JSX } from "preact";
import { callAdmin } from "../api.ts";
import { Chart } from "../chart.tsx";
import type { Freshness } from "../freshness.ts";
import { useSight } from "../sight.ts";
import { useTarget } from "../target.ts";
import { usePolled } from "../use-polled.ts";
import { Dated } from "../verdict.tsx";
import { missingBrokersText, ratesOf, type Sample, withSample } from "./traffic.ts";

/** Outside of the components, so that the charts continue after a visit to another view. */
let history: readonly Sample[] = [];

interface Traffic {
  readonly samples: readonly Sample[];
  readonly error: string | null;
  readonly freshness: Freshness;
  /** False for a user who may not see the traffic. */
  readonly isShown: boolean;
}

/** @param intervalMs the interval of requests that describe every partition */
export function useTraffic(intervalMs: number): Traffic {
  const target = useTarget();
  // Ottla's brokers keep counters. On Kafka the offsets of every partition are listed.
  const everyMs = target.kind === "ottla" ? 2000 : intervalMs / 2;
  const isShown = useSight()?.cluster === true || target.kind === "kafka";
  const load = async (): Promise<readonly Sample[]> => {
    if (!isShown) return [];
    const brokers = await callAdmin("describeTraffic");
    history = withSample(history, brokers);
    return history;
  };
  const { value, error, freshness } = usePolled(load, everyMs, `traffic ${isShown}`);
  return { samples: value ?? history, error, freshness, isShown };
}

/** @param nodeId undefined for the whole cluster */
export function TrafficCharts({ traffic, nodeId }: { traffic: Traffic; nodeId?: number }): JSX.Element | null {
  const { samples, error, freshness, isShown } = traffic;
  if (!isShown) return null;
  if (error !== null && freshness.ageMs() === null) return <p class="quiet">No traffic is shown: {error}</p>;
  return (
    <Dated freshness={freshness}>
      <Charts samples={samples} nodeId={nodeId} />
    </Dated>
  );
}

function Charts({ samples, nodeId }: { samples: readonly Sample[]; nodeId: number | undefined }): JSX.Element {
  const { kind } = useTarget();
  const timesMs = samples.slice(1).map(({ timeMs }) => timeMs);
  const recordsIn = { name: "in", values: ratesOf(samples, "recordsIn", nodeId) };
  if (kind === "kafka")
    return (
      <div class="charts">
        <Chart label="Records in per second" timesMs={timesMs} series={[recordsIn]} spanMs={300_000} />
      </div>
    );
  const recordsOut = { name: "out", values: ratesOf(samples, "recordsOut", nodeId) };
  const bytes = [
    { name: "in", values: ratesOf(samples, "bytesIn", nodeId) },
    { name: "out", values: ratesOf(samples, "bytesOut", nodeId) },
  ];
  return (
    <div class="charts">
      <Chart label="Records per second" timesMs={timesMs} series={[recordsIn, recordsOut]} />
      <Chart label="Bytes per second" timesMs={timesMs} series={bytes} unit="bytes" />
    </div>
  );
}

export function MissingTraffic({ traffic, nodes }: { traffic: Traffic; nodes: readonly ClusterNode[] }): JSX.Element | null {
  const text = missingBrokersText(traffic.samples, nodes);
  return text === null ? null : <p class="quiet">{text}</p>;
}
