import { expect, test } from "vitest";
import { formatEventId, parseEventId } from "./event-id.ts";

test.each(["0:15,1:0,2:36", "all:f..10"])("the id %s gives the offset of each partition", (id) => {
  expect([...parseEventId(id).values()]).toEqual([15, 0, 36]);
  expect(formatEventId(parseEventId(id))).toBe("all:f.0.10");
});
