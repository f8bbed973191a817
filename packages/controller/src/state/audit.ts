import { type FactHandlers, sortableNumber } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import { EventHistory } from "./events.ts";
import type { State } from "./state.ts";

/** How many entries a section keeps. This is part of the format, because a new entry replaces the one with the same key. */
export function keptEntries(section: pb.AuditRecord_Section): number {
  return section === pb.AuditRecord_Section.SETUP ? 3000 : 500;
}

/** The history of changes. */
export class AuditHistory {
  readonly #sections = new Map<pb.AuditRecord_Section, EventHistory<pb.AuditRecord>>();

  section(section: pb.AuditRecord_Section): EventHistory<pb.AuditRecord> {
    return this.#sections.getOrInsertComputed(section, () => new EventHistory());
  }

  /** The number of the newest entry of any section. */
  get lastNumber(): number {
    return this.#sections.values().reduce((sum, { lastNumber }) => sum + lastNumber, 0);
  }
}

export const auditFacts: FactHandlers<State, "audit"> = {
  audit: {
    key: ({ section, number }) => `a/audit/${section}/${sortableNumber(number % keptEntries(section))}`,
    updateTables: ({ value, before, after }, { audit }) => audit.section(value.section).applyChange(before, after),
  },
};
