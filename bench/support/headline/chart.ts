import { median } from "../report.ts";
import { RATES, type Recording, type Server, valuesOf } from "./recording.ts";

const PLOT = { left: 70, right: 680, top: 70, bottom: 320 };
const LINES: readonly (readonly [server: Server, label: string, color: string])[] = [
  ["Ottla", "Ottla, synced", "#0072b2"],
  ["Kafka", "Kafka, not synced", "#666666"],
  ["Kafka, synced", "Kafka, synced", "#d55e00"],
];

/** An SVG of the p99 latency against the load, on a logarithmic scale: the median of the rounds, with a bar for their range. */
export function latencyChart({ runs }: Recording): string {
  const all = LINES.flatMap(([server]) => RATES.flatMap((rate) => valuesOf(runs, server, `p99 at ${rate}`)));
  const [low, high] = [Math.floor(Math.log10(Math.min(...all))), Math.floor(Math.log10(Math.max(...all))) + 1];
  const x = (rate: number): number => Math.round(PLOT.left + ((PLOT.right - PLOT.left) * rate) / Math.max(...RATES));
  const y = (ms: number): number => Math.round(PLOT.bottom - ((PLOT.bottom - PLOT.top) * (Math.log10(ms) - low)) / (high - low));
  const grid = Array.from({ length: high - low + 1 }, (_, at) => 10 ** (low + at)).flatMap((ms) => [
    `<path d="M${PLOT.left} ${y(ms)}H${PLOT.right + 10}" stroke="#dddddd"/>`,
    `<text x="${PLOT.left - 6}" y="${y(ms) + 4}" text-anchor="end">${ms.toLocaleString("en-US")} ms</text>`,
  ]);
  const lines = LINES.flatMap(([server, label, color], at) => {
    // Shifted, so that the bars do not cover each other.
    const points = RATES.map((rate) => ({ left: x(rate) + 4 * (at - 1), values: valuesOf(runs, server, `p99 at ${rate}`) }));
    const bars = points.map(({ left, values }) => `M${left} ${y(Math.min(...values))}V${y(Math.max(...values))}`);
    return [
      `<path d="M${points.map(({ left, values }) => `${left} ${y(median(values))}`).join("L")}" stroke="${color}" stroke-width="2.5" fill="none"/>`,
      `<path d="${bars.join("")}" stroke="${color}"/>`,
      `<text x="${PLOT.left + 170 * at}" y="50" fill="${color}">━ ${label}</text>`,
    ];
  });
  return [
    '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 720 370" font-family="sans-serif" font-size="13">',
    '<rect width="720" height="370" fill="white"/>',
    `<text x="${PLOT.left}" y="24" font-weight="bold">p99 latency on three nodes (lower is better)</text>`,
    ...grid,
    ...RATES.map((rate) => `<text x="${x(rate)}" y="${PLOT.bottom + 20}" text-anchor="middle">${rate.toLocaleString("en-US")}</text>`),
    `<text x="${(PLOT.left + PLOT.right) / 2}" y="${PLOT.bottom + 40}" text-anchor="middle">records of 1 KiB a second</text>`,
    ...lines,
    "</svg>\n",
  ].join("\n");
}
