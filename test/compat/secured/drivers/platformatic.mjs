// Drives @platformatic/kafka on a secured cluster: a JSON object per line in, one per line out (rig/driver.ts). Runs in the
// directory where that client is installed.
import { createRequire } from "node:module";
import path from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const resolve = createRequire(path.join(process.cwd(), "package.json")).resolve;
const {
  Admin,
  AclOperations,
  AclPermissionTypes,
  Consumer,
  Producer,
  ResourcePatternTypes,
  ResourceTypes,
  stringDeserializers,
  stringSerializers,
} = await import(pathToFileURL(resolve("@platformatic/kafka")).href);

const ops = {
  async exchange({ settings, topic, value }) {
    const producer = new Producer({ ...settings, clientId: "compat", serializers: stringSerializers });
    await producer.send({ messages: [{ topic, value }] });
    await producer.close();
    const consumer = new Consumer({ ...settings, clientId: "compat", groupId: topic, deserializers: stringDeserializers });
    const stream = await consumer.consume({ topics: [topic], mode: "earliest" });
    let read;
    for await (const message of stream) {
      read = message.value;
      break;
    }
    await consumer.close(true);
    return read;
  },
  async refusal({ settings }) {
    const admin = new Admin({ ...settings, clientId: "compat", retries: 0 });
    const said = await admin.metadata({ topics: [] }).then(() => "nothing", story);
    await admin.close();
    return said;
  },
  rules: ({ settings, topic, principal }) =>
    administer(settings, async (admin) => {
      const rule = {
        resourceType: ResourceTypes.TOPIC,
        resourceName: topic,
        resourcePatternType: ResourcePatternTypes.LITERAL,
        operation: AclOperations.READ,
        permissionType: AclPermissionTypes.ALLOW,
      };
      await admin.createAcls({ creations: [{ ...rule, principal, host: "*" }] });
      const found = await admin.describeAcls({ filter: { ...rule, principal: null, host: null } });
      await admin.deleteAcls({ filters: [{ ...rule, principal: null, host: null }] });
      return found.flatMap(({ acls }) => acls.map((acl) => acl.principal));
    }),
  setQuota: ({ settings, user, bytesPerSecond }) =>
    administer(settings, async (admin) => {
      const [entityType, key] = ["user", "producer_byte_rate"];
      await admin.alterClientQuotas({
        entries: [{ entities: [{ entityType, entityName: user }], ops: [{ key, value: bytesPerSecond, remove: false }] }],
      });
      const [found] = await admin.describeClientQuotas({ components: [{ entityType, matchType: 0, match: user }] });
      return found.values.find((value) => value.key === key).value;
    }),
};

async function administer(settings, work) {
  const admin = new Admin({ ...settings, clientId: "compat" });
  try {
    return await work(admin);
  } finally {
    await admin.close();
  }
}

function story(error) {
  return [error.message, ...(error.errors ?? []).map(story), ...(error.cause ? [story(error.cause)] : [])].join(": ");
}

for await (const line of createInterface({ input: process.stdin })) {
  const { op, ...request } = JSON.parse(line);
  try {
    console.log(JSON.stringify({ answer: (await ops[op](request)) ?? null }));
  } catch (error) {
    console.log(JSON.stringify({ error: `${op}: ${story(error)}` }));
  }
}
process.exit();
