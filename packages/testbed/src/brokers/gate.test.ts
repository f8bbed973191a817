import { expect, test } from "vitest";
import { Gate } from "./gate.ts";

test("work that is queued while the gate is closed runs in order once it opens", async () => {
  const gate = new Gate();
  const done: number[] = [];
  gate.hold();
  gate.run(() => done.push(1));
  const passed = gate.pass().then(() => done.push(2));
  expect(done).toEqual([]);
  gate.open();
  await passed;
  gate.run(() => done.push(3));
  expect(done).toEqual([1, 2, 3]);
});

test("a process that is killed while it is frozen does nothing any more", () => {
  const gate = new Gate();
  const done: number[] = [];
  gate.hold();
  gate.run(() => done.push(1));
  gate.close();
  gate.open();
  gate.run(() => done.push(2));
  expect(done).toEqual([]);
});
