import { kafka } from "@ottla/protocol";
import type { ResourceConfigQuery } from "../api/admin.ts";
import type { Unchecked } from "../api/client.ts";
import { ConfigResourceTypes, ConfigSource } from "../api/enums.ts";
import { KafkaJSBrokerNotFound } from "../api/errors.ts";
import { listOf, nameOf } from "../session/options.ts";
import { configsOf, filledListOf, memberOf, textOf } from "./arguments.ts";
import { type Call, type Given, type Result, send, throwFirst } from "./call.ts";
import { metadataOf } from "./metadata.ts";

type Resource = { resourceType: ConfigResourceTypes; resourceName: string };

const DEFAULT_SOURCE: number = ConfigSource.DEFAULT_CONFIG;

/** As with kafkajs, the result has nulls where its type has text, and lacks `throttleTime`. */
export async function describeConfigs(call: Call, query: Given<"describeConfigs">): Promise<Unchecked> {
  const wanted = filledListOf("resources", query.resources).map((each) => {
    const keys = listOf("configNames", each.configNames ?? []).map((name) => textOf("config name", name));
    return { ...resourceOf(each), configurationKeys: keys.length > 0 ? keys : null };
  });
  const request = { resources: wanted, includeSynonyms: query.includeSynonyms ?? false };
  const results = (await toOwners(call, kafka.apis.describeConfigs, request)).flatMap((each) => each.results);
  throwFirst(results, ({ resourceName }) => `describe the settings of "${resourceName}"`);
  const resources = results.map(({ configs, ...resource }) => ({
    ...resource,
    configEntries: configs.map(({ name, value, readOnly, configSource, isSensitive, synonyms }) => {
      const configSynonyms = synonyms.map((each) => ({ configName: each.name, configValue: each.value, configSource: each.source }));
      const isDefault = configSource === DEFAULT_SOURCE;
      return { configName: name, configValue: value, readOnly, isDefault, configSource, isSensitive, configSynonyms };
    }),
  }));
  return { resources };
}

/** The client's own call is incremental. */
export async function alterConfigs(call: Call, { resources, validateOnly = false }: Given<"alterConfigs">): Result<"alterConfigs"> {
  const wanted = filledListOf("resources", resources).map((each) => ({ ...resourceOf(each), configs: configsOf(each.configEntries) }));
  const results = (await toOwners(call, kafka.apis.alterConfigs, { resources: wanted, validateOnly })).flatMap((each) => each.responses);
  throwFirst(results, ({ resourceName }) => `change the settings of "${resourceName}"`);
  return { resources: results };
}

function resourceOf({ type, name }: ResourceConfigQuery): Resource {
  return { resourceType: memberOf("resource type", type, ConfigResourceTypes), resourceName: nameOf("resource name", name) };
}

/** Splits a request, because only a broker itself has its settings and loggers. */
async function toOwners<W extends { resources: readonly Resource[] }, R>(
  call: Call,
  api: kafka.Api<unknown, never, W, R>,
  request: NoInfer<W>,
): Promise<R[]> {
  const ids = (await metadataOf(call)).brokers.map(({ nodeId }) => nodeId);
  const owners = request.resources.map(({ resourceType, resourceName }) => {
    if (resourceType !== ConfigResourceTypes.BROKER && resourceType !== ConfigResourceTypes.BROKER_LOGGER) return null;
    if (ids.includes(Number(resourceName))) return Number(resourceName);
    throw new KafkaJSBrokerNotFound(`There is no live broker "${resourceName}": the ids are ${ids.join(", ")}`);
  });
  const responses = Array.from(new Set(owners), (node) => {
    const part = { ...request, resources: request.resources.filter((_, at) => owners[at] === node) };
    return send(call, api.name, (attempt) => attempt.request(api, part, { to: node === null ? undefined : { node }, lane: "admin" }));
  });
  return Promise.all(responses);
}
