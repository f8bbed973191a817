import { memoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { groupRig, type Options, type Worker } from "./kafka-groups.test.kit.ts";

const STEPS = 25;
const session = { sessionTimeoutMs: 6_000, autoCommitIntervalMs: 700 };
const kinds: [string, (slot: number) => Options][] = [
  ["cooperative", () => session],
  ["eager", () => ({ ...session, assignor: "range" })],
  ["static", (slot) => ({ ...session, instanceId: `slot-${slot}` })],
  ["mixed", (slot) => (slot % 2 === 0 ? session : { groupProtocol: "consumer" })],
];
const cases = kinds.flatMap(([kind, optionsOf]) => [1, 2].map((seed) => ({ kind, seed, optionsOf })));

test.each(cases)(
  "no partition has two owners and no record is lost while $kind members come, go, die and freeze (seed $seed)",
  async ({ seed, optionsOf }) => {
    await using rig = await groupRig();
    const { clock } = rig;
    const { random } = memoryHost({ seed });
    const slots = new Map<number, Worker>();
    const eachRecord = () => new Promise<void>((resolve) => void clock.after(random.below(300), resolve));
    const heldTwice = (): string[] => {
      const held = [...slots.values()].flatMap((worker) => [...worker.held]);
      return held.filter((partition, at) => held.indexOf(partition) !== at);
    };
    const pass = async (ms: number): Promise<void> => {
      const untilMs = clock.monotonicMs() + ms;
      await clock.runUntil(() => heldTwice().length > 0 || clock.monotonicMs() >= untilMs);
      expect(heldTwice()).toEqual([]);
    };
    const freeze = async (slot: number, worker: Worker): Promise<void> => {
      slots.delete(slot);
      worker.eventLoop.hold();
      await pass(random.below(10_000));
      worker.eventLoop.open();
      await clock.advance(1_500);
      slots.set(slot, worker);
    };
    for (let step = 0; step < STEPS; step++) {
      const slot = random.below(4);
      const worker = slots.get(slot);
      const action = random.below(5);
      await rig.send();
      if (worker === undefined) {
        const started = rig.start({ ...optionsOf(slot), eachRecord });
        started.host.network.setFault({ delayMs: random.below(50) });
        slots.set(slot, started);
      } else if (action === 0) await clock.run(worker.close());
      else if (action === 1) worker.kill();
      else if (action === 2) await freeze(slot, worker);
      else if (action === 3) worker.host.network.reset();
      else await rig.restartNode();
      if (worker !== undefined && action <= 1) slots.delete(slot);
      await pass(random.below(2) * random.below(3_000) + random.below(100));
    }
    slots.set(4, rig.start(optionsOf(4)));
    await pass(60_000);
    await rig.send();
    await pass(2_000);
    expect([...new Set(rig.processed())]).toEqual(rig.sent());
    const running = Promise.resolve("running");
    for (const { ended } of slots.values()) expect(await Promise.race([ended, running])).toBe("running");
  },
);
