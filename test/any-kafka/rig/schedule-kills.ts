import { type ChildProcess, fork } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { expect } from "vitest";
import { bundleProgram } from "../../support/bundle-program.ts";
import { untilTrue } from "../../support/wait.ts";
import { readAll } from "./read.ts";

interface SentTick {
  readonly at: number;
  readonly previous: number | null;
  readonly pid: number;
}

/**
 * Runs one schedule in three processes. In each round the process that sends the ticks is killed at a random moment, and in every third
 * round also another. Then it checks that each partition has every tick once.
 * @param topic an empty topic with three partitions
 */
export async function expectEachTickOnceDespiteKills(bootstrap: string, topic: string, rounds: number): Promise<void> {
  const program = await bundleProgram(new URL("schedule-program.ts", import.meta.url), []);
  const ticking = new EventEmitter<{ tick: [ChildProcess] }>();
  const processes = new Set<ChildProcess>();
  const start = (): void => {
    const child = fork(program, [bootstrap, topic], { execArgv: [] });
    processes.add(child.on("message", () => processes.has(child) && ticking.emit("tick", child)));
  };
  const kill = async (child: ChildProcess): Promise<void> => {
    processes.delete(child);
    expect(child.kill("SIGKILL"), "the process was still running").toBe(true);
    await once(child, "exit");
  };
  /** Resolves in the middle of the next tick, with its process. */
  const nextTick = async (): Promise<ChildProcess> => (await once(ticking, "tick", { signal: AbortSignal.timeout(120_000) }))[0];
  await using ottla = new Ottla({ bootstrap });
  const ticksByPartition = async (): Promise<SentTick[][]> => {
    const records = await readAll(ottla, topic);
    return [0, 1, 2].map((wanted) => records.filter(({ partition }) => partition === wanted).map(({ value }) => JSON.parse(String(value))));
  };
  try {
    for (let round = 0; round <= rounds; round++) {
      while (processes.size < 3) start();
      for (let skipped = 0; skipped < 3; skipped++) await nextTick();
      const cycleStartMs = performance.now();
      const active = await nextTick();
      if (round === rounds) break;
      // The kill may fall anywhere in the next cycle, however slow the machine is. Every second kill falls in the first quarter of the
      // cycle, to hit the transaction or its commit.
      const cycleMs = performance.now() - cycleStartMs;
      await delay(Math.random() * (round % 2 === 0 ? cycleMs / 4 : cycleMs));
      const others = [...processes].filter((child) => child !== active);
      await Promise.all([active, ...(round % 3 === 2 ? others.slice(0, 1) : [])].map(kill));
    }
    const lastRoundMs = Date.now();
    const hasLaterTick = async (): Promise<boolean> =>
      (await ticksByPartition()).every((ticks) => ticks.some(({ at }) => at > lastRoundMs));
    await untilTrue(hasLaterTick, 120_000, "a tick after the last round");
    const [ticks = [], ...others] = (await ticksByPartition()).map((all) => all.filter(({ at }) => at <= lastRoundMs));
    expect(others).toEqual([ticks, ticks]);
    // Each tick names the one before it, so a repeated or lost tick breaks the chain.
    expect(ticks.map(({ previous }) => previous)).toEqual([null, ...ticks.slice(0, -1).map(({ at }) => at)]);
    expect(new Set(ticks.map(({ at }) => at)).size).toBe(ticks.length);
    const senders = new Set(ticks.map(({ pid }) => pid)).size;
    expect(senders).toBeGreaterThan(rounds);
    const written = await readAll(ottla, topic, { isolation: "read_uncommitted" });
    const calls = written.filter(({ partition, value }) => partition === 0 && JSON.parse(String(value)).at <= lastRoundMs).length;
    console.log(`${rounds} rounds of kills: ${ticks.length} ticks from ${senders} processes, and ${calls - ticks.length} aborted attempts`);
  } finally {
    await Promise.all([...processes].map(kill));
  }
}
