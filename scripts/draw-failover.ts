// Draws docs/images/failover.svg, the terminal in docs/getting-started.md, from the output of a real cluster: npm run build && npx tsx
// scripts/draw-failover.ts Three nodes use their default ports meanwhile, so no other node may run on this machine.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const command = fileURLToPath(new URL("../packages/cli/bin/ottla.cjs", import.meta.url));
const picture = fileURLToPath(new URL("../docs/images/failover.svg", import.meta.url));
/** In characters: few enough that a phone shows them in a readable size. */
const lineLength = 44;
const fontSize = 14;
const lineHeight = 20;
const margin = 16;

const cwd = await mkdtemp(join(tmpdir(), "ottla-picture-"));
const cluster = spawn(process.execPath, [command, "cluster", "start"], { cwd, stdio: "ignore" });
const ended = once(cluster, "exit");
try {
  await until(async () => (await ottla("cluster", "status")).startsWith("Healthy"));
  await ottla("topic", "create", "payments", "--partitions", "6");
  const lines = await recorded("cluster", "status");
  lines.push("", ...(await recorded("cluster", "kill", "2")), "");
  await until(async () => (await ottla("cluster", "status")).includes("fenced"));
  lines.push(...(await recorded("cluster", "status")));
  await writeFile(picture, draw(lines));
} finally {
  cluster.kill("SIGINT");
  await ended;
  await rm(cwd, { recursive: true });
}

async function ottla(...args: string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, [command, ...args], { cwd })).stdout;
}

async function until(done: () => Promise<boolean>): Promise<void> {
  for (let attempt = 0; attempt < 100; attempt++) {
    if (await done().catch(() => false)) return;
    await delay(100);
  }
  throw new Error("The cluster did not get as far as the picture shows within 100 attempts; run ottla cluster start to see why");
}

/** The command as it was typed, and of its output the health and four columns of the table of nodes. */
async function recorded(...args: string[]): Promise<string[]> {
  const [result = "", ...rest] = (await ottla(...args)).trimEnd().split("\n");
  const table = rest.slice(rest.findIndex((line) => line.startsWith("NODE")));
  const end = table.indexOf("");
  return [`$ npx ottla ${args.join(" ")}`, ...wrapped(result), ...(end < 0 ? [] : table.slice(0, end).map(shortRow))];
}

function shortRow(row: string): string {
  const [node = "", address = "", , state = "", leads = ""] = row.trim().split(/ +/);
  return `${node.padStart(4)}  ${address.padEnd(14)}  ${state.padEnd(6)}  ${leads.padStart(5)}`;
}

function wrapped(text: string): string[] {
  const lines = [""];
  for (const word of text.split(" ")) {
    const line = `${lines.at(-1)} ${word}`.trimStart();
    if (line.length <= lineLength) lines[lines.length - 1] = line;
    else lines.push(word);
  }
  return lines;
}

function kindOf(line: string): string {
  if (line.startsWith("$")) return "command";
  if (/^Unhealthy|fenced/.test(line)) return "trouble";
  return line === "Healthy" ? "well" : "output";
}

function draw(lines: readonly string[]): string {
  const width = Math.ceil(lineLength * fontSize * 0.6) + 2 * margin;
  const height = lines.length * lineHeight + 2 * margin;
  // Spaces that do not break, because some browsers join others.
  const text = lines.map((line, at) => {
    return `  <text x="${margin}" y="${margin + at * lineHeight + fontSize}" class="${kindOf(line)}">${line.replaceAll(" ", "\u00a0")}</text>`;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img">
  <title>ottla cluster status before and after ottla cluster kill 2: the other nodes lead what node 2 led</title>
  <style>
    rect { fill: #f6f8fa; stroke: #d1d9e0 }
    text { font: ${fontSize}px ui-monospace, Menlo, Consolas, "DejaVu Sans Mono", monospace; fill: #1f2328 }
    .command { font-weight: bold } .trouble { fill: #b42318 } .well { fill: #1a7f37 }
    @media (prefers-color-scheme: dark) {
      rect { fill: #151b23; stroke: #3d444d } text { fill: #f0f6fc } .trouble { fill: #ff8a80 } .well { fill: #56d364 }
    }
  </style>
  <rect x="0.5" y="0.5" width="${width - 1}" height="${height - 1}" rx="8"/>
${text.join("\n")}
</svg>
`;
}
