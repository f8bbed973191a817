import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { nodeHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { expect, onTestFinished, test } from "vitest";
import { ottla, temporaryDirectory } from "./ottla.ts";

test(
  "an abandoned schedule shows in the list, the status and the metric, until the printed command removes it",
  { tags: "slow" },
  async () => {
    const directory = await temporaryDirectory();
    const host = nodeHost();
    const anyPort = Object.fromEntries(["", "grpc.", "node.", "http."].map((prefix) => [`${prefix}listeners`, "127.0.0.1:0"]));
    const node = await Node.start({ host, logger: silentLogger, config: { "data.dir": join(directory.path, "data"), ...anyPort } });
    onTestFinished(async () => {
      await node.close();
      await host.network.close();
      await directory[Symbol.asyncDispose]();
    });
    const bootstrap = node.kafkaBootstrap.join();
    const run = (...words: string[]) => ottla([...words, "-b", bootstrap]);
    expect(await run("schedule", "list")).toMatchObject({ code: 0, stdout: "", stderr: "There are no schedules\n" });

    await using client = new Ottla({ bootstrap });
    const topic = "ottla-schedule-billing";
    await client.admin().createTopics([topic, "ottla-schedule-new"].map((name) => ({ name, partitions: 1 })));
    const plan = { sentMs: Date.UTC(2020, 0, 1), afterMs: Date.UTC(2020, 0, 1), dueMs: Date.UTC(2020, 0, 2) };
    await client.producer().send(topic, { key: "plan", value: JSON.stringify(plan) });

    const { stdout, stderr } = await run("schedule", "list");
    expect(stdout).toMatch(/^billing +overdue +2020-01-01T\S+ +2020-01-02T.*\nnew +not-started/m);
    expect(stderr).toContain(`ottla topic delete ${topic}`);
    expect(JSON.parse((await run("schedule", "list", "--json")).stdout)).toMatchObject([{ nextTickMs: plan.dueMs }, { name: "new" }]);
    const metrics = async (): Promise<string> => await (await fetch(`http://127.0.0.1:${node.httpAddress?.port}/metrics`)).text();
    await expect.poll(metrics).toMatch(/^ottla_schedule_overdue_seconds\{schedule="billing"\} \d{9}/m);

    const status = await run("cluster", "status", "--exit-code");
    expect(status).toMatchObject({ code: 0, stdout: expect.stringMatching(/^Needs attention\nSchedule billing is overdue by \d+ d/) });
    const printed = /on purpose: ottla (.*)/.exec(status.stdout)?.[1]?.split(" ") ?? [];
    expect(printed).toContain(bootstrap);
    expect(await ottla(printed)).toMatchObject({ code: 0 });
    expect((await run("cluster", "status")).stdout).toMatch(/^Healthy\n/);
  },
);
