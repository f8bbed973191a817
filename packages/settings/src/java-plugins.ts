interface Plugin {
  /** The values that ask for no more than Ottla does. An empty value always does. */
  readonly builtIn?: RegExp;
  readonly instead: string;
}

const OF_KAFKA = /^org\.apache\.kafka\./;
const policy: Plugin = { instead: "limit who may create and change topics with ACLs (docs/operations/security.md)" };
const NODE_TLS = "check that the TLS of Node.js, with certificates in files, meets your needs";

/** Kafka's settings that load Java code to decide who may connect, or what they may do. */
const plugins: ReadonlyMap<string, Plugin> = new Map([
  ["create.topic.policy.class.name", policy],
  ["alter.config.policy.class.name", policy],
  ["principal.builder.class", { builtIn: OF_KAFKA, instead: "derive principals from certificates with ssl.principal.mapping.rules" }],
  [
    "sasl.server.callback.handler.class",
    { builtIn: OF_KAFKA, instead: "add users with ottla user set, or accept tokens with sasl.oauthbearer.jwks.endpoint.url" },
  ],
  [
    "sasl.oauthbearer.jwt.validator.class",
    { builtIn: OF_KAFKA, instead: "restrict tokens with sasl.oauthbearer.expected.issuer, .audience and .scope" },
  ],
  ["security.providers", { instead: NODE_TLS }],
  ["ssl.provider", { builtIn: /^SunJSSE$/, instead: NODE_TLS }],
  ["ssl.engine.factory.class", { builtIn: OF_KAFKA, instead: NODE_TLS }],
  ["ssl.keymanager.algorithm", { builtIn: /^(PKIX|(New)?SunX509)$/i, instead: NODE_TLS }],
  ["ssl.trustmanager.algorithm", { builtIn: /^(PKIX|Sun(X509|PKIX)|X\.?509)$/i, instead: NODE_TLS }],
]);

export const javaPluginSettings: readonly string[] = [...plugins.keys()];

/** What to do in place of a setting that names Java code which protects access; null if Ottla does what the value asks for. */
export function insteadOfJavaPlugin(name: string, value: string): string | null {
  const plugin = plugins.get(name);
  return plugin === undefined || value === "" || plugin.builtIn?.test(value) === true ? null : plugin.instead;
}
