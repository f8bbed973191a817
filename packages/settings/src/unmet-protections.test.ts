import { expect, test } from "vitest";
import { loadNodeConfig } from "./load.ts";

const load = (text: string): unknown => loadNodeConfig({ file: { path: "server.properties", text: text.replaceAll(" ", "\n") } });
const CLUSTER = "controller.quorum.voters=1@a:9095,2@b:9095";
const SASL = "listeners=SASL_PLAINTEXT://127.0.0.1:9092";

test.each([
  ["create.topic.policy.class.name=com.example.Policy", "ACLs"],
  ["alter.config.policy.class.name=com.example.Policy", "ACLs"],
  ["principal.builder.class=com.example.Builder", "ssl.principal.mapping.rules"],
  ["listener.name.out.plain.sasl.server.callback.handler.class=com.example.Ldap", "ottla user set"],
  ["sasl.oauthbearer.jwt.validator.class=com.example.Validator", "sasl.oauthbearer.expected.issuer"],
  ["ssl.engine.factory.class=com.example.Engine", "Node.js"],
  ["ssl.trustmanager.algorithm=Spiffe", "Node.js"],
  ["listener.name.out.oauthbearer.sasl.oauthbearer.expected.audience=orders", "set sasl.oauthbearer.expected.audience"],
  ["listener.name.out.ssl.client.auht=required", "did you mean ssl.client.auth"],
  [`${SASL} listener.name.sasl_plaintext.plain.connections.max.reauth.ms=60000`, "listener.name.sasl_plaintext.connections.max.reauth.ms"],
  ["max.connections.per.ip.overrides=10.0.0.1:0", "firewall"],
  [`${CLUSTER} security.inter.broker.protocol=SSL`, "node.security.protocol"],
  [
    `${CLUSTER} listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL controller.listener.names=CONTROLLER`,
    "node.security.protocol",
  ],
  ["log.dirs=/var/lib/kafka", "set data.dir"],
  ["log.cleaner.enable=false", "cleanup.policy"],
  ["log.flush.policy=os log.flush.interval.messages=1", "log.flush.policy=commit"],
  ["log.flush.policy=interval:5000 log.flush.interval.ms=1000", "log.flush.policy=interval:1000"],
  ["log.message.timestamp.difference.max.ms=60000", "log.message.timestamp.before.max.ms"],
])("a node does not start without a protection that its settings ask for: %s", (text, advice) => {
  expect(() => load(text)).toThrow(advice);
});

test.each([
  "create.topic.policy.class.name=",
  "principal.builder.class=org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
  "listener.name.out.oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
  "ssl.trustmanager.algorithm=PKIX ssl.keymanager.algorithm=SunX509 listener.name.out.ssl.protocol=TLS",
  "sasl.oauthbearer.expected.audience=orders listener.name.out.sasl.oauthbearer.expected.audience=orders",
  `${SASL} connections.max.reauth.ms=1000 listener.name.sasl_plaintext.plain.connections.max.reauth.ms=60000`,
  "max.connections.per.ip=10 max.connections.per.ip.overrides=10.0.0.1:100,[::1]:10",
  "security.inter.broker.protocol=SSL",
  `${CLUSTER} inter.broker.listener.name=PLAINTEXT controller.listener.names=CONTROLLER`,
  `${CLUSTER} security.inter.broker.protocol=SSL node.security.protocol=PLAINTEXT`,
  "log.dirs=/tmp/kraft-combined-logs",
  "log.dirs=/var/lib/kafka data.dir=/var/lib/ottla",
  "log.cleaner.enable=true unclean.leader.election.enable=false",
  "log.flush.interval.messages=1 log.flush.interval.ms=0",
  "log.flush.policy=os log.flush.interval.messages=9223372036854775807",
  "log.message.timestamp.difference.max.ms=9223372036854775807",
])("a node starts with settings that ask for no more than it does: %s", (text) => {
  expect(() => load(text)).not.toThrow();
});
