import { SideRun } from "../side-run.ts";
import type { Kept } from "../trace.ts";
import { type IncidentScenario, RETENTION_MS } from "./incident-scenario.ts";
import { WatchedStore } from "./watched-store.ts";

/** What all sites of a run with incidents share: the time, chance, and the object stores. */
export class World extends SideRun {
  readonly scenario: IncidentScenario;
  /** By URL. */
  readonly stores = new Map<string, WatchedStore>();

  constructor(scenario: IncidentScenario, kept: Kept) {
    super(scenario.seed, kept);
    this.scenario = scenario;
  }

  newStore(): WatchedStore {
    const { driver, trace } = this;
    const url = `memory://store${this.stores.size + 1}`;
    const store = new WatchedStore({ url, driver, trace, retentionMs: RETENTION_MS, report: (violation) => this.fail(violation) });
    this.stores.set(url, store);
    return store;
  }
}
