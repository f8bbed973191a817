import { deletesMore } from "@ottla/protocol";
import { backoffMs, delay } from "@ottla/runtime";
import type { Cluster } from "../../connection/cluster.ts";
import { rejectUnknownOptions } from "../../options.ts";
import type { Admin } from "../admin.ts";
import { callLimits, type CallOptions } from "../call-options.ts";
import { type ApplyOptions, type Setup, type SetupChange, SetupError, type SetupOptions, type SetupPlan } from "./api.ts";
import { checkShape, rejectRepeated } from "./check-shape.ts";
import { planDefaults } from "./defaults.ts";
import { planGroups } from "./groups.ts";
import { checkLimits } from "./limits.ts";
import { isRace, type Planning, type SetupClient } from "./planning.ts";
import { planQuotas } from "./quotas.ts";
import { planSchemas } from "./schemas.ts";
import { planTopics } from "./topics.ts";
import { planUsers } from "./users.ts";

const ATTEMPTS = 6;
const BACKOFF = { firstMs: 100, maxMs: 2000 };
const OPTIONS = ["registry", "timeoutMs", "signal", "silenceMs"];

type Client = SetupClient & { readonly admin: Admin; readonly cluster: Cluster };

/** Implements `Admin.planSetup`. */
export async function planSetup(client: Client, setup: Setup, options: SetupOptions): Promise<SetupPlan> {
  rejectUnknownOptions("planSetup", options, OPTIONS);
  return (await retryRaces(client, options, () => compare(client, setup, options, false))).plan;
}

/** Implements `Admin.apply`. */
export async function applySetup(client: Client, setup: Setup, given: ApplyOptions): Promise<SetupPlan> {
  // An option such as dryRun must not be ignored.
  rejectUnknownOptions("apply", given, [...OPTIONS, "confirm", "onChange"]);
  const { confirm = false, onChange, ...options } = given;
  const made: SetupChange[] = [];
  return await retryRaces(client, options, async () => {
    const { plan, steps, denied } = await compare(client, setup, options, true);
    if (denied.length > 0) throw new SetupError("refused", denied);
    requireConfirmed(plan, confirm);
    for (const step of steps) {
      await step.run();
      made.push(...step.changes);
      for (const change of step.changes) onChange?.(change);
    }
    return { ...plan, changes: made };
  });
}

/** @throws SetupError with all that speaks against the set-up */
async function compare(
  client: Client,
  setup: Setup,
  { registry, ...call }: SetupOptions,
  willApply: boolean,
): Promise<Planning & { readonly plan: SetupPlan }> {
  checkShape(setup);
  const topics = [...new Set(setup.topics)].map((topic) => (typeof topic === "string" ? { name: topic } : topic));
  const names = topics.map(({ name }) => `topic "${name}"`);
  rejectRepeated("topics", names);
  const id = await clusterIdOf(client.cluster, call);
  if (id !== (setup.cluster ?? id))
    throw new SetupError("mismatch", [`It is for cluster ${setup.cluster}, but this is cluster ${id}. Check the address of the brokers`]);
  const planning: Planning = { ...client, clusterId: id, call, willApply, steps: [], problems: [], denied: [], skipped: [], warnings: [] };
  // Schemas come before the topics that may demand them. Topics get their own retention before the default is lowered. Rights come last,
  // so that the caller has its present ones until the end.
  await planSchemas(planning, topics, registry);
  await planTopics(planning, topics);
  await planDefaults(planning, setup, topics);
  await planGroups(planning, setup);
  await planQuotas(planning, setup.quotas ?? []);
  await planUsers(planning, setup, topics);
  await checkLimits(planning);
  const changes = planning.steps.flatMap((step) => step.changes);
  if (planning.problems.length > 0) throw new SetupError("refused", planning.problems, changes);
  return { ...planning, plan: { cluster: id, changes, skipped: planning.skipped, warnings: planning.warnings } };
}

/** Unlike `describeCluster`, this needs no permission. */
export async function clusterIdOf(cluster: Cluster, call: CallOptions): Promise<string> {
  const value = { names: [], topicIds: [], allTopics: false, allowAutoCreation: false };
  return (await cluster.call("metadata", { case: "metadata", value }, callLimits(call))).clusterId;
}

function requireConfirmed({ cluster, changes }: SetupPlan, confirm: SetupPlan | boolean): void {
  if (confirm === true) return;
  if (confirm === false) {
    const risks = changes.flatMap(({ risk }) => risk ?? []);
    if (risks.length > 0) throw new SetupError("unconfirmed", risks);
    return;
  }
  const shown = new Map(confirm.cluster === cluster ? confirm.changes.map((change) => [change.text, change]) : []);
  const unseen = changes.filter(({ text, risk, deletion }) => {
    const agreed = shown.get(text);
    if (agreed === undefined) return true;
    return deletion === undefined
      ? risk !== null && risk !== agreed.risk
      : deletesMore([deletion], agreed.deletion ? [agreed.deletion] : []);
  });
  const lines = unseen.map(({ text, risk }) => (risk === null ? text : `${text}. ${risk}`));
  if (lines.length > 0) throw new SetupError("changed", lines);
}

/** Services that start together apply the same set-up. The one that loses a race compares again, and finds less to do. */
async function retryRaces<R>({ cluster: { host } }: Client, { signal }: SetupOptions, attempt: () => Promise<R>): Promise<R> {
  for (let failures = 1; ; failures++) {
    try {
      return await attempt();
    } catch (error) {
      if (failures === ATTEMPTS || !isRace(error)) throw error;
    }
    await delay(host.clock, backoffMs(host.random, failures, BACKOFF), signal);
  }
}
