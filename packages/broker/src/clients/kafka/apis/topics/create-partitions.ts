import { kafka, type pb, ProtocolError } from "@ottla/protocol";
import { withTimeout } from "../../../../operations/context.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { ResponseErrors, duplicates } from "../response-errors.ts";

type TopicResult = kafka.CreatePartitionsResponse["results"][number];

export const createPartitions = defineApi<kafka.CreatePartitionsRequest, kafka.CreatePartitionsResponse>({
  api: kafka.apis.createPartitions,
  versions: [0, 3],
  handle,
});

async function handle(
  broker: KafkaComponents,
  { version, context, body }: KafkaRequest<kafka.CreatePartitionsRequest>,
): Promise<kafka.CreatePartitionsResponse> {
  const responseErrors = new ResponseErrors(broker, kafka.apis.createPartitions, version);
  const repeated = duplicates(body.topics.map(({ name }) => name));
  const answers = new Map<string, TopicResult>();
  const wanted: pb.NewPartitions[] = [];
  for (const { name, count, assignments } of body.topics) {
    const refusal = repeated.has(name)
      ? new ProtocolError("INVALID_REQUEST", `Cannot add partitions to topic "${name}": the request names it more than once`)
      : count < 1
        ? new ProtocolError(
            "INVALID_PARTITIONS",
            `Cannot grow topic "${name}" to ${count} partitions: the new count must be higher than the current one`,
          )
        : null;
    if (refusal !== null) answers.set(name, { name, ...responseErrors.fromError(refusal) });
    else
      wanted.push({
        name,
        total: count,
        force: false,
        assignments: (assignments ?? []).map(({ brokerIds }) => ({ nodes: [...brokerIds] })),
      });
  }
  if (wanted.length > 0) {
    try {
      const { topics } = await broker.operations.call("createPartitions", withTimeout(broker.components, context, body.timeoutMs), {
        topics: wanted,
        validateOnly: body.validateOnly,
      });
      for (const topic of topics) answers.set(topic.name, { name: topic.name, ...responseErrors.fromResult(topic) });
    } catch (error) {
      const outcome = responseErrors.fromCaught(error);
      for (const { name } of wanted) answers.set(name, { name, ...outcome });
    }
  }
  return { results: [...answers.values()] };
}
