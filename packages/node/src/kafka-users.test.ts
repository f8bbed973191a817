import { memoryHost } from "@ottla/host";
import { credentialChanges, errors, kafka } from "@ottla/protocol";
import { expect, onTestFinished, test } from "vitest";
import { machines, start, voterSettings } from "./cluster.test.kit.ts";
import { ask as askNode, KAFKA_PORT } from "./kafka.test.kit.ts";

const { alterUserScramCredentials, describeUserScramCredentials } = kafka.apis;

test("kafka-configs sets, shows and deletes passwords, for every broker", { tags: "slow" }, async () => {
  const hosts = machines();
  const [first] = hosts;
  const settings = (nodeId: number) => ({ ...voterSettings(nodeId, 3), listeners: `PLAINTEXT://node-${nodeId}:${KAFKA_PORT}` });
  const nodes = await first.clock.run(Promise.all(hosts.map((host, at) => start(host, settings(at + 1)))));
  onTestFinished(async () => {
    await first.clock.run(Promise.all(nodes.map((node) => node.close())));
  });
  const ask: <W, R>(api: kafka.Api<unknown, never, W, R>, body: W, nodeId?: number) => Promise<R> = (api, body, nodeId = 1) =>
    askNode(first, nodeId, api, 0, body);

  const changes = await credentialChanges(memoryHost(), { user: "alice", password: "pencil", iterations: 8192 });
  const upsertions = changes.map(({ user: name, ...change }) => ({ name, ...change }));
  expect(await ask(alterUserScramCredentials, { deletions: [], upsertions })).toMatchObject({ results: [{ user: "alice", errorCode: 0 }] });
  await first.clock.advance(1000);
  const credentialInfos = [1, 2].map((mechanism) => ({ mechanism, iterations: 8192 }));
  for (const nodeId of [1, 2, 3])
    expect(await ask(describeUserScramCredentials, { users: null }, nodeId)).toMatchObject({
      errorCode: 0,
      results: [{ user: "alice", errorCode: 0, credentialInfos }],
    });

  const few = upsertions.map((change, at) => ({ ...change, iterations: at === 0 ? -1 : 100 }));
  expect(await ask(alterUserScramCredentials, { deletions: [{ name: "bob", mechanism: 1 }], upsertions: few })).toMatchObject({
    results: [
      { user: "bob", errorCode: errors.RESOURCE_NOT_FOUND.code },
      { user: "alice", errorCode: errors.UNACCEPTABLE_CREDENTIAL.code },
    ],
  });
  const deletions = [1, 2].map((mechanism) => ({ name: "alice", mechanism }));
  expect(await ask(alterUserScramCredentials, { deletions, upsertions: [] })).toMatchObject({ results: [{ errorCode: 0 }] });
});
