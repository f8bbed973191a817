import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { DRIVERS_FOLDER } from "./drivers.ts";
import type { Site } from "./site.ts";

type Habits = Record<string, (url: string, ottla: Ottla) => Promise<void>>;

/** Runs the checks that import MikroORM and TypeORM themselves, and so live beside the drivers. */
export async function checkOrmHabits(site: Site, bootstrap: string): Promise<void> {
  const habits: Habits = (await import(join(DRIVERS_FOLDER, "orm-habits.ts"))).ORM_HABITS;
  for (const [title, habit] of Object.entries(habits)) {
    await using ottla = new Ottla({ bootstrap });
    await habit(site.createDatabase().url, ottla).catch((cause: unknown) => Promise.reject(new Error(title, { cause })));
  }
}
