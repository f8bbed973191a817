import { catalogLimits, ClusterImage, isClusterRecord } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";
import { State } from "../state/state.ts";

type Change = pb.ChangeSchemasCommand["change"];
const NO_SETTINGS = { compatibility: undefined, compatibilityPolicy: undefined, normalize: undefined, mode: undefined };

function registration(text: string, more: Partial<pb.RegisterSchema> = {}): Change {
  return { case: "register", value: { type: "AVRO", text, references: [], id: undefined, version: undefined, guid: undefined, ...more } };
}

/** Each change returns its result, or the reason for its refusal. */
function registry() {
  const decisions = new Decisions();
  decisions.broker(1, 1);
  const change = (subject: string, change: Change, basis = ""): string | { id: number; versions: number[] } => {
    const { reply, errorMessage } = decisions.command(1, { case: "changeSchemas", value: { subject, basis, change } });
    if (reply.case !== "changeSchemas") return errorMessage;
    return reply.value.refusal || { id: reply.value.id, versions: reply.value.versions };
  };
  const remove = (subject: string, permanent: boolean, version?: number) => {
    const result = change(subject, { case: "delete", value: { version, permanent } });
    return typeof result === "string" ? result : result.versions;
  };
  return {
    decisions,
    catalog: decisions.state.schemas,
    change,
    register(subject: string, text: string, more: Partial<pb.RegisterSchema> = {}, basis = "") {
      const result = change(subject, registration(text, more), basis);
      return typeof result === "string" ? result : `id ${result.id}, version ${result.versions[0]}`;
    },
    remove,
    purge: (subject: string) => [remove(subject, false), remove(subject, true)],
    configure: (subject: string, set: Partial<pb.SubjectSettings>, remove: string[] = []) =>
      change(subject, { case: "configure", value: { set: { ...NO_SETTINGS, ...set }, remove } }),
  };
}

test("ids count from 1, and subjects with the same schema share its id and guid", () => {
  const { register, catalog } = registry();
  expect(register("a", "one")).toBe("id 1, version 1");
  expect(register("a", "two")).toBe("id 2, version 2");
  expect(register("b", "two")).toBe("id 2, version 1");
  expect(register("a", "one")).toBe("id 1, version 1");
  expect(register("b", "two", { type: "JSON" })).toBe("id 3, version 2");
  expect(catalog.usesOf(2).map(({ subject }) => subject)).toEqual(["a", "b"]);
  const guid = catalog.schema(2)?.guid ?? "";
  expect(catalog.schemaByGuid(guid)?.id).toBe(2);
  const other = registry();
  other.register("c", "two");
  expect(other.catalog.schema(1)?.guid).toBe(guid);
});

test("a soft-deleted schema stays readable; after a permanent deletion neither its id nor its version is given again", () => {
  const { register, remove, catalog, configure } = registry();
  register("a", "one");
  register("a", "two");
  configure("a", { compatibility: "FULL" });
  expect([remove("b", false), remove("a", false, 3), remove("a", true, 2)]).toEqual([
    "subject-not-found",
    "version-not-found",
    "not-soft-deleted",
  ]);
  expect([remove("a", false, 2), remove("a", false, 2)]).toEqual([[2], "already-deleted"]);
  expect(catalog.schema(2)?.text).toBe("two");
  expect(register("a", "two")).toBe("id 2, version 3");
  expect([remove("a", false), remove("a", true)]).toEqual([
    [1, 3],
    [1, 2, 3],
  ]);
  expect([catalog.subjects(), catalog.totals, catalog.settings("a")]).toEqual([[], { schemas: 0, versions: 0, bytes: 0 }, {}]);
  expect(register("a", "three")).toBe("id 3, version 4");
});

test("a version cannot be deleted while a schema refers to it", () => {
  const { register, remove, catalog } = registry();
  const references = [{ name: "Address", subject: "address", version: 1 }];
  expect(register("order", "order", { references })).toBe("reference-not-found");
  register("address", "address");
  expect(register("order", "order", { references })).toBe("id 2, version 1");
  expect(catalog.referencedBy("address", 1)).toEqual([2]);
  expect(remove("address", false)).toBe("referenced");
  expect([remove("order", false), remove("address", false), remove("address", true)]).toEqual([[1], [1], "referenced"]);
  expect(register("invoice", "invoice", { references })).toBe("reference-not-found");
  expect([remove("order", true), remove("address", true)]).toEqual([[1], [1]]);
});

test("an import keeps id, version and guid, in any order, but cannot give them another meaning", () => {
  const { register, purge, catalog } = registry();
  const guid = "01234567-89ab-cdef-0123-456789abcdef";
  expect(register("a", "late", { id: 70, version: 5, guid })).toBe("id 70, version 5");
  expect(register("a", "late", { id: 70, version: 5, guid })).toBe("id 70, version 5");
  expect(register("a", "early", { id: 7, version: 2 })).toBe("id 7, version 2");
  expect(catalog.schemaByGuid(guid)?.id).toBe(70);
  expect(register("b", "other", { id: 7 })).toBe("taken");
  expect(register("b", "other", { id: 8, guid })).toBe("taken");
  expect(register("a", "other", { id: 99, version: 5 })).toBe("taken");
  expect(register("a", "new")).toBe("id 71, version 6");
  purge("a");
  expect(register("b", "other", { id: 7 })).toBe("taken");
  expect(register("b", "early", { id: 7 })).toBe("id 7, version 1");
  expect(register("b", "last", { id: catalogLimits.number })).toBe(`id ${catalogLimits.number}, version 2`);
  expect(register("b", "beyond")).toBe("limit");
});

test("a change is refused if what was checked for it has changed, but not for changes of other subjects", () => {
  const { register, configure, catalog } = registry();
  let basis = catalog.basis("a");
  register("b", "other");
  expect(register("a", "one", {}, basis)).toBe("id 2, version 1");
  expect(register("a", "one", {}, basis)).toBe("id 2, version 1");
  expect(register("a", "two", {}, basis)).toBe("stale");
  for (const subject of ["a", ""]) {
    basis = catalog.basis("a");
    configure(subject, { mode: "READONLY" });
    expect(register("a", "two", {}, basis)).toBe("stale");
  }
});

test("settings change one by one", () => {
  const { configure, catalog } = registry();
  configure("a", { compatibility: "FULL", normalize: false });
  configure("a", { mode: "IMPORT" }, ["compatibility"]);
  configure("", { compatibilityPolicy: "LENIENT" });
  expect([catalog.settings("a"), catalog.settings(null)]).toEqual([
    { normalize: false, mode: "IMPORT" },
    { compatibilityPolicy: "LENIENT" },
  ]);
});

test("a resent command gets its first reply, even if the version has been deleted since", () => {
  const { decisions, remove, catalog } = registry();
  const command = { case: "changeSchemas", value: { subject: "a", basis: "", change: registration("one") } } as const;
  const first = decisions.command(1, command, { sequence: 500 });
  remove("a", false);
  expect(decisions.command(1, command, { sequence: 500 }).reply).toEqual(first.reply);
  expect(catalog.versions("a")).toHaveLength(1);
});

test("a subject has a limit on its versions, and can still be deleted with one command", { tags: "slow" }, () => {
  const { decisions, register, purge } = registry();
  const subject = "s".repeat(catalogLimits.nameBytes);
  register(subject, "one");
  decisions.entry((entry) => {
    for (let version = 2; version <= catalogLimits.versionsPerSubject; version++)
      entry.write({ case: "subjectVersion", value: { subject, version, id: 1, deleted: false } });
  });
  expect(register(subject, "two", { id: 2, version: 9999 })).toBe("limit");
  expect(purge(subject).map(({ length }) => length)).toEqual([catalogLimits.versionsPerSubject, catalogLimits.versionsPerSubject]);
});

test("when too many deleted schemas are remembered, the lowest ids are closed to imports", { tags: "slow" }, () => {
  const { decisions, register, purge, catalog } = registry();
  const lastId = catalogLimits.deletedSchemas;
  decisions.entry((entry) => {
    entry.write({ case: "schemaIds", value: { lastId, forgottenId: 0 } });
    for (let id = 1; id <= lastId; id++) entry.write({ case: "deletedSchema", value: { id, fingerprint: "" } });
  });
  register("a", "one");
  purge("a");
  expect(catalog.deleted.size).toBeLessThan(lastId);
  expect(register("a", "other", { id: 1 })).toBe("taken");
});

test("clearing keeps only the id counter; brokers that follow the log, and a state that undoes it, agree", () => {
  const { decisions, register, configure, purge, change, catalog } = registry();
  register("a", "one");
  register("b", "two", { references: [{ name: "One", subject: "a", version: 1 }] });
  register("c", "three");
  purge("c");
  configure("", { mode: "READONLY" });
  const { digest } = decisions.state;
  change("", { case: "clear", value: {} });
  const clearing = decisions.entries.pop();
  expect([catalog.subjects(), catalog.settings(null), catalog.deleted.size, catalog.lastId]).toEqual([[], {}, 0, 3]);
  decisions.state.undo(clearing?.changes ?? []);
  expect(decisions.state.digest).toEqual(digest);

  const records = decisions.entries.flatMap((entry) => pb.Entry.decode(entry.encode()).records);
  const follower = new State();
  for (const record of records) follower.replay(record, []);
  expect(follower.digest).toEqual(digest);
  const image = new ClusterImage();
  const delta = { snapshot: false, complete: true, part: 0, index: 1, term: 1, controllerId: 1 };
  image.apply({ ...delta, records: records.filter(({ record }) => isClusterRecord(record)) });
  for (const each of [catalog, image.schemas])
    expect([each.subjects(), each.referencedBy("a", 1), each.totals]).toEqual([["a", "b"], [2], { schemas: 2, versions: 2, bytes: 10 }]);
});
