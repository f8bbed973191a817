import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Arrow } from "./program-layers.ts";
import { layOut } from "./program-layout.ts";

const gaps = { beside: 1, below: 2 };
const square = { width: 4, height: 4 };

test("a box is placed below its inputs, and two inputs of one box are placed side by side", () => {
  const { boxes, width, height } = layOut(
    [square, square, square, square],
    [
      [0, 2],
      [1, 2],
      [2, 3],
    ],
    gaps,
  );
  expect(boxes).toEqual([
    { x: 0, y: 0 },
    { x: 5, y: 0 },
    { x: 2.5, y: 6 },
    { x: 2.5, y: 12 },
  ]);
  expect({ width, height }).toEqual({ width: 9, height: 16 });
});

test("a box stands right above the one that it leads to, however late that comes", () => {
  const { boxes } = layOut(
    [square, square, square, square],
    [
      [0, 1],
      [1, 2],
      [3, 2],
    ],
    gaps,
  );
  expect(boxes[3]?.y).toBe(boxes[1]?.y);
});

test("an arrow that closes a loop points up", () => {
  const { arrows } = layOut(
    [square, square],
    [
      [0, 1],
      [1, 0],
    ],
    gaps,
  );
  expect(arrows).toEqual([
    [
      { x: 2, y: 4 },
      { x: 2, y: 6 },
    ],
    [
      { x: 2, y: 6 },
      { x: 2, y: 4 },
    ],
  ]);
});

test("no boxes overlap, and arrows pass none, whatever the program is", { tags: "slow" }, async () => {
  const size = fc.record({ width: fc.integer({ min: 1, max: 9 }), height: fc.integer({ min: 1, max: 9 }) });
  const program = fc.array(size, { minLength: 1, maxLength: 12 }).chain((sizes) => {
    const box = fc.integer({ min: 0, max: sizes.length - 1 });
    const arrow = fc.tuple(box, box).filter(([from, to]) => from !== to);
    return fc.record({
      sizes: fc.constant(sizes),
      arrows: sizes.length < 2 ? fc.constant<Arrow[]>([]) : fc.array(arrow, { maxLength: 20 }),
    });
  });
  await fc.assert(
    fc.property(program, ({ sizes, arrows }) => {
      const layout = layOut(sizes, arrows, gaps);
      const placed = layout.boxes.map((box, at) => ({ ...box, ...(sizes[at] ?? square) }));
      for (const [at, one] of placed.entries()) {
        expect(one.x).toBeGreaterThan(-1e-6);
        expect(one.x + one.width).toBeLessThan(layout.width + 1e-6);
        for (const other of placed.slice(at + 1)) {
          const isBeside = one.x + one.width <= other.x + 1e-6 || other.x + other.width <= one.x + 1e-6;
          expect(isBeside || one.y + one.height <= other.y || other.y + other.height <= one.y).toBe(true);
        }
        for (const { x, y } of layout.arrows.flat())
          expect(x > one.x + 1e-6 && x < one.x + one.width - 1e-6 && y > one.y && y < one.y + one.height).toBe(false);
      }
    }),
  );
});
