import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { callAdmin, messageOf } from "../api.ts";
import { CommandLine, ErrorMessage, Filter, Loading } from "../components.tsx";
import { linkTo } from "../route.ts";
import { npxCommand } from "../shell.ts";
import { useSight } from "../sight.ts";
import { type Column, SortedTable } from "../sorted-table.tsx";
import { useTarget } from "../target.ts";
import { passesFilter, useFilter } from "../use-filter.ts";
import { usePolled } from "../use-polled.ts";
import { fetchCompatibility, fetchVersion, formatOf, listSubjects, topicOfSubject } from "./registry.ts";

/** Each row costs two requests. */
const PAGE_SIZE = 25;
/** So many rows load at a time, which leaves the browser connections for other requests. */
const ROWS_AT_ONCE = 2;

interface Details {
  readonly format?: string;
  readonly version?: number;
  readonly compatibility?: string | null;
  readonly error?: string;
}

/** The page that lists the subjects of the schema registry. */
export function SchemasView(): JSX.Element {
  const { hasRegistry } = useTarget();
  if (hasRegistry) return <Subjects />;
  return (
    <>
      <div class="title">
        <h1>Schemas</h1>
      </div>
      <div class="empty">
        <p>
          The console knows no schema registry for this cluster. To see its schemas, and to read Avro and Protobuf records, start{" "}
          <code>ottla console</code> with <code>--registry URL</code>.
        </p>
      </div>
    </>
  );
}

function Subjects(): JSX.Element {
  const { value: subjects, error } = usePolled(listSubjects, (latest = []) => (latest.length < 100 ? 10_000 : 60_000), "subjects");
  const topics = usePolled(async () => new Set(await callAdmin("listTopics")), 300_000, "topics").value;
  const [filter, setFilter] = useFilter();
  const [shown, setShown] = useState<readonly string[]>([]);
  const details = useDetails(shown);
  const found = (subjects ?? []).filter((subject) => passesFilter(subject, filter));
  const topicOf = (subject: string): string | null => {
    const topic = topicOfSubject(subject);
    return topic !== null && topics?.has(topic) === true ? topic : null;
  };
  // The details are known only for the current page, so they cannot be sorted by.
  const columns: Column<string>[] = [
    { title: "Subject", sortBy: (subject) => subject, cell: (subject) => <a href={linkTo(["schemas", subject])}>{subject}</a> },
    { title: "Format", cell: (subject) => details.get(subject)?.format ?? <span class="quiet value">{details.get(subject)?.error}</span> },
    { title: "Latest version", cell: (subject) => details.get(subject)?.version },
    { title: "Compatibility", hidesOnPhone: true, cell: (subject) => details.get(subject)?.compatibility },
    {
      title: "Topic",
      hidesOnPhone: true,
      sortBy: topicOf,
      cell: (subject) => {
        const topic = topicOf(subject);
        return topic === null ? null : <a href={linkTo(["topics", topic])}>{topic}</a>;
      },
    },
  ];
  return (
    <>
      <div class="title">
        <h1>Schemas</h1>
        {subjects?.length === 0 ? null : <Filter title="Find a subject" text={filter} change={setFilter} />}
      </div>
      <ErrorMessage text={error} />
      <Loading when={subjects === undefined && error === null} />
      {subjects?.length === 0 ? <NoSchemas /> : null}
      {subjects === undefined || subjects.length === 0 ? null : (
        <SortedTable
          label="Subjects"
          columns={columns}
          rows={found}
          keyOf={(subject) => subject}
          order={{ by: "Subject" }}
          pageSize={PAGE_SIZE}
          empty="No subject matches."
          onShown={setShown}
        />
      )}
    </>
  );
}

/** Loads the details of each subject once, and stops when other subjects are wanted. */
function useDetails(subjects: readonly string[]): ReadonlyMap<string, Details> {
  const [known, setKnown] = useState<ReadonlyMap<string, Details>>(new Map());
  useEffect(() => {
    const due = subjects.filter((subject) => known.get(subject)?.format === undefined);
    const loadNext = async (): Promise<void> => {
      const subject = due.shift();
      if (subject === undefined) return;
      const details = await loadDetails(subject);
      setKnown((before) => new Map(before).set(subject, details));
      await loadNext();
    };
    for (let started = 0; started < ROWS_AT_ONCE; started++) void loadNext();
    return () => void due.splice(0);
  }, [subjects]);
  return known;
}

async function loadDetails(subject: string): Promise<Details> {
  try {
    const [latest, compatibility] = await Promise.all([fetchVersion(subject, "latest"), fetchCompatibility(subject)]);
    return { format: formatOf(latest), version: latest.version, compatibility };
  } catch (error) {
    return { error: messageOf(error) };
  }
}

function NoSchemas(): JSX.Element {
  const seesAll = useSight()?.topic.extent === "all";
  return (
    <div class="empty">
      <p>
        There is no schema {seesAll ? "yet" : "that you may see"}. With an Avro, Protobuf or JSON schema, the console decodes a topic's
        records, and the registry rejects changes that would break their consumers.
      </p>
      <p>Register a file as the schema of a topic's values:</p>
      <CommandLine text={npxCommand("schema register", ["orders", "order.avsc"])} />
      <p>Or draft one from the JSON records that a topic holds:</p>
      <CommandLine text={npxCommand("schema infer", ["orders"])} />
    </div>
  );
}
