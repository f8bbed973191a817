import { json, topic } from "@ottla/client";
import { expect, expectTypeOf, test } from "vitest";
import { stream, testProgram } from "../index.ts";

const visits = topic("visits", json<{ page: string }>());
const views = topic("views", json<number>());
const countViews = () =>
  testProgram(
    stream(visits)
      .groupBy(({ page }) => page)
      .count()
      .to(views),
  );

test("received returns the records of a typed topic with its types, and none before the first result", async () => {
  const program = countViews();
  expect(program.received(views)).toEqual([]);
  await program.send(visits, { page: "/" });
  expect(program.received(views)).toMatchObject([{ key: "/", value: 1 }]);
  expect(program.received("views")).toEqual(program.received(views));
  expectTypeOf(program.received(views)).toEqualTypeOf(program.received<number>("views"));
});

test("received() throws for a topic that the topology never writes to, and lists the topology's output topics", () => {
  const program = countViews();
  expect(() => program.received("veiws")).toThrow('the topic "veiws", because the program never writes to it; it writes to "views"');
  expect(() => program.received(visits)).toThrow('the topic "visits", because the program never writes to it');
});
