import path from "node:path";
import { importedNames, type PackageFiles } from "./rules.ts";

export interface Layers {
  /** The folders and files in `src/`, from the bottom up. Each imports only from those before it, types included. */
  readonly order: string;
  /** Imports that go up, and that no move of a file would remove. This list may only shrink. */
  readonly exceptions: readonly string[];
}

const LAYERS: Readonly<Record<string, Layers>> = {
  "@ottla/client": {
    order: `same-version.ts records.ts errors.ts released-messages.ts response-error.ts kafkajs-hints.ts options.ts callback-scope.ts
      transport grpc kafka connection topic telemetry ottla-options.ts shutdown.ts client-context.ts
      producer consumer admin share schedule record-converter.ts ottla.ts internal.ts index.ts`,
    exceptions: [],
  },
  "@ottla/streams": {
    order: `errors.ts record.ts exact-json.ts state program steps dsl
      query-address.ts run-options.ts topics task time queries run testing index.ts`,
    exceptions: ["program/step.ts > dsl/table.ts"],
  },
  "@ottla/broker": {
    order: `timeouts.ts done-within.ts versions.ts budget.ts bulk.ts ask-broker.ts client-warnings.ts log-level.ts open-log-directory.ts
      authentication access
      partition transactions replication membership schemas tiered restore remote share-groups metrics
      operations operations.ts clients catching-up.ts broker-options.ts shutdown.ts broker.ts index.ts`,
    exceptions: [
      "access/access.ts > operations/context.ts",
      "access/checks.ts > operations/components.ts",
      "authentication/sasl-session.ts > clients/client-protocol.ts",
      "partition/cleanup/retention.ts > tiered/tiering.ts",
      "partition/environment.ts > tiered/tiered-leader.ts",
      "partition/partition.ts > tiered/tiered-reader.ts",
      "partition/reading/read-records.ts > tiered/tiered-reader.ts",
      "share-groups/share-components.ts > operations/components.ts",
    ],
  },
};

const THIS_FILE = "scripts/boundaries/layers.ts";
/** Tests and the entry points of threads stand above everything, because no source imports them. */
const ON_TOP = /(\.test([.-]kit)?|-worker)\.ts$/;

/** Every import within a package that goes against the order of its folders. */
export function layerViolations({ name, directory, sources }: PackageFiles, layers = LAYERS[name]): string[] {
  if (layers === undefined) return [];
  const order = layers.order.split(/\s+/);
  const levelOf = (file: string): number => order.indexOf(file.split("/")[0] ?? "");
  const found: string[] = [];
  const upward = new Set<string>();
  for (const [fromRoot, source] of sources) {
    if (ON_TOP.test(fromRoot)) continue;
    const file = path.posix.relative(`${directory}/src`, fromRoot);
    if (levelOf(file) < 0) found.push(`${fromRoot}: has no layer; add it to ${THIS_FILE}`);
    for (const imported of importedNames(source).filter((each) => each.startsWith("."))) {
      const target = path.posix.join(path.posix.dirname(file), imported);
      if (levelOf(target) > levelOf(file)) upward.add(`${file} > ${target}`);
    }
  }
  for (const exception of layers.exceptions)
    if (!upward.delete(exception)) found.push(`${THIS_FILE}: the exception "${exception}" is no longer needed; remove it`);
  return [...found, ...Array.from(upward, (each) => `${directory}/src/${each}: imports from a higher layer; see ${THIS_FILE}`)];
}
