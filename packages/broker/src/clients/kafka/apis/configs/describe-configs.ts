import { kafka, limits, pb, ProtocolError } from "@ottla/protocol";
import { type ConfigEntry, configSource } from "../../../../operations/configs/config-entries.ts";
import { RESOURCES_PER_TURN } from "../../../../operations/configs/configs.ts";
import { mapInTurns } from "../../../../bulk.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { ResponseErrors, duplicates } from "../response-errors.ts";

type Resource = kafka.DescribeConfigsRequest["resources"][number];
type ResourceResult = kafka.DescribeConfigsResponse["results"][number];

export const describeConfigs = defineApi<kafka.DescribeConfigsRequest, kafka.DescribeConfigsResponse>({
  api: kafka.apis.describeConfigs,
  versions: [1, 4],
  handle,
});

/** The assumed number of settings of a resource, to estimate the size of a response. */
const SETTINGS_PER_RESOURCE = 50;
/** Approximate sizes of the parts of a setting in a response. */
const SETTING_BYTES = 30;
const SYNONYMS_BYTES = 30;
const DOCUMENTATION_BYTES = 40;

async function handle(
  broker: KafkaComponents,
  request: KafkaRequest<kafka.DescribeConfigsRequest>,
): Promise<kafka.DescribeConfigsResponse> {
  const { version, context, body } = request;
  checkItemCount("DescribeConfigs", body.resources);
  const groups = body.resources.filter(({ resourceType }) => resourceType === pb.ResourceType.RESOURCE_GROUP);
  checkItemCount("DescribeConfigs", groups, () => [], limits.describedGroups);
  // A large response waits until the broker has memory for it. A small one needs no reservation (null).
  const reservation = request.pending.reserveMemory(estimateResponseBytes(body));
  if (reservation !== null) await reservation;
  const responseErrors = new ResponseErrors(broker, kafka.apis.describeConfigs, version);
  const { includeSynonyms, includeDocumentation } = body;
  // Resources that are named more than once are refused. Otherwise a small request could cause a response of gigabytes.
  const repeated = duplicates(body.resources.map(keyOf));
  const describe = ({ resourceType, resourceName, configurationKeys }: Resource): ResourceResult => {
    try {
      if (repeated.has(keyOf({ resourceType, resourceName })))
        throw new ProtocolError(
          "INVALID_REQUEST",
          `Cannot describe the settings of "${resourceName}": the request names it more than once`,
        );
      // Null asks for all settings. So does an empty list, from clients whose version has no null.
      const wanted = configurationKeys === null || configurationKeys.length === 0 ? null : new Set(configurationKeys);
      const configs = broker.operations
        .call("configEntries", context, { type: resourceType, name: resourceName })
        .filter(({ name }) => wanted === null || wanted.has(name))
        .map((entry) => toResponse(entry, includeSynonyms, includeDocumentation));
      return { errorCode: 0, errorMessage: null, resourceType, resourceName, configs };
    } catch (error) {
      return { ...responseErrors.fromCaught(error), resourceType, resourceName, configs: [] };
    }
  };
  return { results: await mapInTurns(broker.components.clock, body.resources, describe, RESOURCES_PER_TURN) };
}

function estimateResponseBytes({ resources, includeSynonyms, includeDocumentation }: kafka.DescribeConfigsRequest): number {
  const bytesPerSetting = SETTING_BYTES + (includeSynonyms ? SYNONYMS_BYTES : 0) + (includeDocumentation ? DOCUMENTATION_BYTES : 0);
  return resources.reduce((sum, { configurationKeys }) => sum + (configurationKeys?.length || SETTINGS_PER_RESOURCE) * bytesPerSetting, 0);
}

function keyOf({ resourceType, resourceName }: Pick<Resource, "resourceType" | "resourceName">): string {
  return `${resourceType}:${resourceName}`;
}

function toResponse(entry: ConfigEntry, withSynonyms: boolean, withDocumentation: boolean): ResourceResult["configs"][number] {
  const { name, value, readOnly, source, sensitive, valueType, documentation, synonyms } = entry;
  return {
    name,
    value: value ?? null,
    readOnly,
    isDefault: source === configSource.default,
    configSource: source,
    isSensitive: sensitive,
    synonyms: withSynonyms ? synonyms : [],
    configType: valueType,
    documentation: withDocumentation ? documentation : null,
  };
}
