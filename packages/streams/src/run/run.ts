import { Ottla } from "@ottla/client";
import { errorLogger, type Host, nodeHost, silentLogger } from "@ottla/host";
import { Telemetry } from "@ottla/client/internal";
import { planOf, type Program } from "../program/plan.ts";
import { warnOfUnknownOptions } from "../program/unknown-options.ts";
import { clientIdOf } from "../query-address.ts";
import { QueryListener } from "../queries/listener.ts";
import { openDefaultState } from "../state/default-state.ts";
import { LevelState } from "../state/level-state.ts";
import { programDirectory } from "../state/program-directory.ts";
import { App, newProcessName } from "./app.ts";
import { checkCompatibility } from "./compatibility.ts";
import { GlobalTables } from "./global-tables.ts";
import { prepareTopics } from "../topics/layout.ts";
import { waitForMarkers } from "./markers.ts";
import { warnUser, warnOfLoops, warnOfTombstones } from "./warnings.ts";
import { type RunOptions, runOptionNames, runSettings } from "../run-options.ts";
import { checkSameId, markProgramEnded } from "./same-id.ts";
import { TopicCodecs } from "../program/topic-codecs.ts";

/** Runs a program. Processes with the same id share its partitions; the promise resolves once this process has its share.
 *
 * ```ts
 * await using app = await run(perMinute, { bootstrap: "localhost:9093", id: "sales" });
 * await app.finished;
 * ```
 * @throws OptionError; ProtocolError when no broker can be reached */
export async function run(program: Program, options: RunOptions): Promise<App> {
  const settings = runSettings(options);
  const plan = planOf(program);
  const host = options.host ?? nodeHost();
  const { bootstrap, protocol, tls, user, password, token, saslMechanism, saslExtensions, saslProvider, schemaRegistry } = options;
  const logger = options.logger === false ? silentLogger : (options.logger ?? errorLogger);
  const { id, listen, requestTimeoutMs, sessionTimeoutMs } = settings;
  warnOfUnknownOptions("run", options, runOptionNames, logger);
  let codecs: TopicCodecs | null = null;
  const endWaits = (): void => codecs?.close();
  let [listener, ottla, state]: [QueryListener | null, Ottla | null, LevelState | null] = [null, null, null];
  try {
    // The listener answers the queries of the program's other processes. They learn its address from the client id, by describing the
    // consumer group.
    listener = listen && (await QueryListener.open(listen, host.network.hostName, host.clock));
    const clientId = listener === null ? id : clientIdOf(id, listener.address);
    // The client itself is not traced: it also writes changelogs and notes, and sends the output of many records in one call.
    const telemetry = options.opentelemetry === undefined ? null : new Telemetry(options.opentelemetry, host.clock, id);
    const security = { tls, user, password, token, saslMechanism, saslExtensions, saslProvider };
    ottla = new Ottla({ bootstrap, protocol, ...security, host, logger, clientId, requestTimeoutMs, schemaRegistry });
    codecs = new TopicCodecs({ ottla, plan, clock: host.clock });
    await ottla.connect();
    const layout = await prepareTopics(ottla, host.clock, plan, id);
    warnOfTombstones(layout, id, logger);
    warnOfLoops(plan, settings, logger);
    state = await openState(host, options, (text) => warnUser(logger, id, {}, text));
    // Throws if a different program runs under this id.
    const name = settings.instanceId ?? state.name;
    const notes = await checkSameId({ ottla, clock: host.clock, logger, plan, id, name, sessionTimeoutMs, signal: options.signal });
    // Throws if the program does not fit the state that its earlier runs have left.
    const incarnation = await checkCompatibility({ ottla, clock: host.clock, plan, layout, id, logger, notes }, () => newProcessName(host));
    if (incarnation !== null) await state.keepOnlyFor(incarnation);
    const read = new Set([...layout.externalTopicIds.keys(), ...Array.from(plan.globalTables, ({ topic }) => topic.name)]);
    if (layout.traits.confirmsCommitBeforeMarkers) await waitForMarkers(ottla.admin(), host.clock, [...read]).catch(() => {}); // best effort: a broker that is down now may be back by the time its records are read
    // Loading a global table waits for a schema registry that is down.
    if (options.signal?.aborted === true) endWaits();
    options.signal?.addEventListener("abort", endWaits);
    const globals = await GlobalTables.open(ottla, plan.globalTables, codecs, settings.inputLimits).finally(() =>
      options.signal?.removeEventListener("abort", endWaits),
    );
    const app = new App({
      ottla,
      host,
      ownsHost: options.host === undefined,
      logger,
      settings,
      plan,
      layout,
      state,
      globals,
      codecs,
      listener,
      telemetry,
    });
    await app.begin(options.signal);
    return app;
  } catch (error) {
    endWaits();
    if (state !== null) markProgramEnded(settings.instanceId ?? state.name);
    await listener?.close();
    await ottla?.close();
    await state?.[Symbol.asyncDispose]();
    if (options.host === undefined) await host.network.close();
    throw error;
  }
}

/** Opens the local state stores. The state directory also keeps the name of this process; `newName` is used if it has none yet. */
function openState(host: Host, { id, stateDirectory }: RunOptions, onDamaged: (text: string) => void): Promise<LevelState> {
  const newName = newProcessName(host);
  if (stateDirectory === undefined) return openDefaultState({ host, program: id, newName, onDamaged });
  return LevelState.open(host, programDirectory(stateDirectory, id), newName, onDamaged);
}
