import { expect, test } from "vitest";
import { graphOf, type Step } from "./program-graph.ts";

test("steps that follow each other share a box, and topics stand between the boxes that write and read them", () => {
  const steps: Step[] = [
    { kind: "stream", stage: 0, reads: "orders" },
    { kind: "filter", stage: 0, from: [0] },
    { kind: "keyBy", stage: 0, from: [1] },
    { kind: "to", stage: 0, from: [2], writes: "shop-input" },
    { kind: "from", stage: 1, reads: "shop-input" },
    { kind: "table", stage: 1, reads: "customers", stores: ["customers"] },
    { kind: "join", stage: 1, from: [4, 5] },
    { kind: "branch large", stage: 1, from: [6] },
    { kind: "branch rest", stage: 1, from: [6] },
    { kind: "to", stage: 1, from: [7], writes: "large" },
  ];
  const { boxes, arrows } = graphOf(steps);
  const labels = boxes.map((box) => ("topic" in box ? box.topic : box.steps.map((step) => steps[step]?.kind).join(" > ")));
  expect(arrows.map(([from, to]) => `${labels[from]} -> ${labels[to]}`)).toEqual([
    "orders -> filter > keyBy",
    "filter > keyBy -> shop-input",
    "customers -> table",
    "shop-input -> join",
    "table -> join",
    "join -> branch large",
    "join -> branch rest",
    "branch large -> large",
  ]);
});
