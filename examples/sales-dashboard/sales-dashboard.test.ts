import { Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { Program } from "../example.test.kit.ts";

interface Answer {
  readonly results: readonly { readonly value: { readonly count: number } }[];
}

test("two pages show all sales, and one goes on when the other program stops", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const start = async (): Promise<Program> => {
    const program = await Program.start("sales-dashboard/main.ts", ["0"], node.bootstrap, { STATE: node.directory });
    await program.printed(/Look at http/);
    return program;
  };
  /** How many sales the page of a program shows. */
  const shown = async ({ output }: Program): Promise<number> => {
    const url = /http:\S+/.exec(output)?.[0] ?? "";
    const response = await fetch(`${url}/sales`);
    const { results } = (await response.json()) as Answer;
    return results.reduce((sum, { value }) => sum + value.count, 0);
  };
  const sold = async (): Promise<number> => {
    const ends = await ottla.admin().listOffsets([0, 1, 2].map((partition) => ({ topic: "orders", partition, at: "latest" as const })));
    return ends.reduce((sum, { offset }) => sum + offset, 0);
  };
  /** What was sold before is shown in the end, and never more than what was sold. */
  const showsAll = async (program: Program): Promise<void> => {
    const least = await sold();
    await expect.poll(() => shown(program)).toBeGreaterThanOrEqual(least);
    const count = await shown(program);
    expect(count).toBeLessThanOrEqual(await sold());
  };
  await using one = await start();
  const taken = new URL(/http:\S+/.exec(one.output)?.[0] ?? "").port;
  await using refused = await Program.start("sales-dashboard/main.ts", [taken], node.bootstrap, { STATE: node.directory });
  await refused.printed(new RegExp(`Port ${taken} is in use: choose another one`));
  await using two = await start();
  await showsAll(one);
  await showsAll(two);
  expect(await two.end("SIGTERM")).toEqual({ code: 0, signal: null });
  await showsAll(one);
});
