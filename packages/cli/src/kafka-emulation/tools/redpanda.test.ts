import { expect, test } from "vitest";
import { redpandaEnvironment } from "./redpanda.ts";

const single = [
  "--smp 1",
  "--overprovisioned",
  "--kafka-addr internal://0.0.0.0:9092,external://0.0.0.0:19092",
  "--advertise-kafka-addr internal://panda-0:9092,external://localhost:19092",
  "--mode=dev-container",
  "--set",
  "redpanda.auto_create_topics_enabled=false",
];

test("the flags of redpanda start become variables, also where a flag and its value are one word", () => {
  const { env, note } = redpandaEnvironment(single, { OTTLA_DATA_DIR: "/data" });
  expect(env).toMatchObject({
    KAFKA_NODE_ID: "0",
    KAFKA_LISTENERS: "internal://0.0.0.0:9092,external://0.0.0.0:19092",
    KAFKA_ADVERTISED_LISTENERS: "internal://panda-0:9092,external://localhost:19092",
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false",
    OTTLA_DATA_DIR: "/data",
  });
  expect(note).toBe("These flags of Redpanda have no effect here: --smp, --overprovisioned, --mode");
});

test("--schema-registry-addr opens no port, and the note names the variable that does", () => {
  const { env, note } = redpandaEnvironment(["--schema-registry-addr internal://0.0.0.0:8081,external://0.0.0.0:18081"], {});
  expect(env).not.toHaveProperty("OTTLA_SCHEMA_REGISTRY_LISTENERS");
  expect(note).toContain("set OTTLA_SCHEMA_REGISTRY_LISTENERS=0.0.0.0:8081,0.0.0.0:18081");
});

test("the first seed founds the cluster, the others join it", () => {
  const node = (id: number): string[] => ["--node-id", String(id), "--seeds", "panda-0:33145", "--advertise-rpc-addr", `panda-${id}:33145`];
  expect(redpandaEnvironment(node(0), {}).env).not.toHaveProperty("KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS");
  expect(redpandaEnvironment(node(1), {}).env).toMatchObject({
    KAFKA_NODE_ID: "1",
    KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: "panda-0:33145",
    OTTLA_NODE_LISTENERS: "0.0.0.0:33145",
    OTTLA_NODE_ADVERTISED_LISTENERS: "panda-1:33145",
  });
});

test("without --node-id the name of the host has the number, as in redpanda-2", () => {
  const seeds = ["--seeds", "redpanda-0:33145", "--advertise-rpc-addr"];
  expect(redpandaEnvironment([...seeds, "redpanda-2:33145"], {}).env).toMatchObject({ KAFKA_NODE_ID: "2" });
  expect(() => redpandaEnvironment([...seeds, "panda:33145"], {})).toThrow(/--node-id/);
});

test("a node that is its own seed needs no number in its name", () => {
  expect(redpandaEnvironment(["--seeds kafka:33145", "--advertise-rpc-addr kafka:33145"], {}).env).toMatchObject({ KAFKA_NODE_ID: "0" });
});

test("nodes with IP addresses get different ids", () => {
  const idOf = (ip: string) => redpandaEnvironment(["--seeds", "172.20.0.2:33145", "--advertise-rpc-addr", ip], {}).env.KAFKA_NODE_ID;
  const ids = ["172.20.0.2", "172.20.0.3", "172.20.1.3", "172.21.0.3", "172.0.0.172"].map(idOf);
  expect(new Set(ids).size).toBe(5);
  expect(ids[0]).toBe("172");
});

test.each([
  [["--set", "redpanda.enable_sasl=true"], /enable_sasl is refused/],
  [["--config", "/x.yaml"], /--config is refused/],
  [["--unheard-of"], /not a flag of redpanda start/],
])("%j is rejected, because ignoring it would silently change the behavior", (flags, message) => {
  expect(() => redpandaEnvironment(flags, {})).toThrow(message);
});
