// The same bytes are damaged on all three replicas. An operator who only pastes the printed commands must reach a healthy cluster.
import { execFileSync } from "node:child_process";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { batches } from "@ottla/protocol";
import { expect, test } from "vitest";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { type Outcome, ottla, temporaryDirectory } from "./ottla.ts";

/** Writes "before", an aborted transaction, a committed one, and "after". */
async function write(cluster: ClusterProcesses): Promise<void> {
  await using client = new Ottla({ bootstrap: cluster.bootstrap });
  await client.admin().createTopic({ name: "orders", partitions: 1 });
  const [plain, transactional] = [client.producer(), client.producer({ transactionalId: "checkout" })];
  await plain.send("orders", { value: "before" });
  const withdrawn = transactional.transaction(async (tx) => {
    await tx.send("orders", { value: "aborted" });
    throw new Error("withdrawn");
  });
  await expect(withdrawn).rejects.toThrow("withdrawn");
  await transactional.transaction((tx) => tx.send("orders", { value: "committed" }));
  await plain.send("orders", { value: "after" });
}

/** Damages the abort marker, and returns the intact content of its file. */
async function damageMarker(dataDir: string): Promise<Uint8Array> {
  const names = await readdir(join(dataDir, "log"), { recursive: true });
  const file = join(
    dataDir,
    "log",
    names.find((name) => name.endsWith("0.log"))!,
  );
  const bytes = await readFile(file);
  const intact = Uint8Array.from(bytes);
  const marker = [...batches(bytes)].find(({ header }) => header.isControl)!;
  marker.bytes[marker.bytes.length - 2]! ^= 0x10;
  await writeFile(file, bytes);
  return intact;
}

const wordsOf = (command: string): string[] => command.replaceAll("'", "").split(" ").slice(1);
const commandsIn = (text: string): string[] => text.match(/(?<=^ +)ottla .*/gm) ?? [];

test.for(["gives up the offsets", "restores the file"])(
  "an operator who follows cluster status and %s stops one node, and every replica then serves the committed records",
  { tags: ["slow"], timeout: 180_000 },
  async (choice) => {
    await using directory = await temporaryDirectory();
    await using cluster = await ClusterProcesses.start({ directory: directory.path });
    const paste = async (line: string): Promise<Outcome> => {
      const outcome = await ottla(wordsOf(line.replace("HOST:PORT", cluster.bootstrap.join())));
      expect(outcome, line).toMatchObject({ code: 0 });
      return outcome;
    };
    const statusWith = async (text: RegExp): Promise<string> => {
      let status = "";
      // Only `ottla cluster status` runs with OTTLA_BOOTSTRAP set, so the commands that it prints must name the cluster's address
      // themselves.
      const env = { OTTLA_BOOTSTRAP: cluster.bootstrap.join() };
      await expect.poll(async () => (status = (await ottla(["cluster", "status"], { env })).stdout), { timeout: 60_000 }).toMatch(text);
      return status;
    };
    await write(cluster);
    await statusWith(/^Healthy/);
    await cluster.stop();
    const [intact] = await Promise.all(cluster.nodeIds.map((nodeId) => damageMarker(cluster.dataDir(nodeId))));
    await Promise.all(cluster.nodeIds.map((nodeId) => cluster.startNode(nodeId)));

    const status = await statusWith(/Stop node/);
    expect(status).toContain("1 partition has damaged records");
    expect(status).toContain("orders-0: offset 2 is damaged on nodes");
    const tooEarly = await ottla(wordsOf(`ottla partition repair orders 0 --replicas 1,2,3 --bootstrap ${cluster.bootstrap.join()}`));
    expect(tooEarly).toMatchObject({ code: 1, stderr: expect.stringContaining("no replica is repaired yet") });
    const nodeId = Number(/Stop node (\d)/.exec(status)![1]);
    await cluster.stopNode(nodeId);
    await statusWith(new RegExp(`Next step: start node ${nodeId}`));
    const listed = await paste(commandsIn(status)[0]!);
    const choices = commandsIn(listed.stderr);
    expect(listed.stderr).toContain("might be just the marker that ends a transaction");
    if (choice === "restores the file") {
      const copy = join(directory.path, "copy.log");
      await writeFile(copy, intact!);
      const script = listed.stderr.match(/(?<=^ +)(mv|cp) .*/gm)!.join(" && ");
      execFileSync("sh", ["-c", script.replace("YOUR_COPY", '"$1"'), "sh", copy]);
    } else expect((await paste(choices.find((line) => line.includes("consume"))!)).stdout).toContain("aborted");
    const decided = await paste(choice === "restores the file" ? choices[0]! : choices.find((line) => line.includes("--abort"))!);
    expect(decided.stderr).toContain("Next step: start this node");
    await cluster.startNode(nodeId);

    const repair = commandsIn(await statusWith(/copy it/))[0]!;
    await ottla(wordsOf(repair), { interruptOn: "Replacing" });
    expect((await paste("ottla partition list --bootstrap HOST:PORT")).stdout).toMatch(/^orders( +\d+){3} +\d,\d,\d /m);
    expect((await paste(repair)).stdout).toContain(` ${/--replicas '?([\d,]+)/.exec(repair)![1]} `);
    await statusWith(/^Healthy/);
    // Reduce the partition to one replica, to imitate a repair command that was killed after it had removed a replica.
    await paste(`ottla partition reassign orders 0 --to ${nodeId} --wait --bootstrap HOST:PORT`);
    expect((await paste(repair)).stdout).toMatch(/ \d,\d,\d +\d,\d,\d/);
    for (const replicas of ["1,2,3", "2,3,1", "3,1,2"]) {
      await paste(`ottla partition reassign orders 0 --to ${replicas} --wait --bootstrap HOST:PORT`);
      await paste("ottla partition elect-leader orders 0 --bootstrap HOST:PORT");
      expect((await paste("ottla consume orders --bootstrap HOST:PORT")).stdout).toBe("before\ncommitted\nafter\n");
    }
  },
);
