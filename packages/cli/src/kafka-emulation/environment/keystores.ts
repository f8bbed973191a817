// These are paths inside a container, so they are POSIX paths even when this code runs on Windows.
import { join } from "node:path/posix";
import { UsageError } from "../../exit-codes.ts";
import type { KafkaVariables } from "./kafka-variables.ts";
import type { ContainerHost } from "./surroundings.ts";

const SECRETS = "/etc/kafka/secrets";

/** The folders in which Bitnami's image looks for certificates. */
const bitnamiFolders = ["/opt/bitnami/kafka/config/certs", "/bitnami/kafka/config/certs"];

/** Sets the keystore and truststore as Kafka's images do: variables name the store and its password file, both in /etc/kafka/secrets. */
export function findKeystores(kafka: KafkaVariables, { readFile, exists }: Pick<ContainerHost, "readFile" | "exists">): void {
  const checksRevocation = /-Dcom\.sun\.net\.ssl\.checkRevocation=true/i.test(kafka.get("opts") ?? "");
  if (checksRevocation && !kafka.isSetByUser("OTTLA_SSL_CRL_LOCATION") && kafka.get("ssl.crl.location") === undefined)
    throw new UsageError(
      "KAFKA_OPTS makes Java reject revoked certificates. For that, Ottla needs the revocation lists in a PEM file: name it in OTTLA_SSL_CRL_LOCATION",
    );
  if (kafka.isForBitnami) findForBitnami(kafka, exists);
  for (const store of ["ssl.keystore", "ssl.truststore"] as const) {
    const file = kafka.take(`${store}.filename`);
    const credentials = kafka.take(`${store}.credentials`);
    if (file !== undefined) kafka.set(`${store}.location`, join(SECRETS, file));
    if (credentials !== undefined && store === "ssl.keystore")
      kafka.set("ssl.keystore.password", readFile(join(SECRETS, credentials), kafka.variableOf("ssl.keystore.credentials")).trim());
  }
  kafka.take("ssl.key.credentials");
  // Since Java 9 keytool writes PKCS12, even to a file named .jks. The node refuses a real JKS file, and says how to convert it.
  const location = kafka.get("ssl.keystore.location");
  const type = kafka.get("ssl.keystore.type")?.toUpperCase();
  if (location !== undefined && (type === "JKS" || (type === undefined && /\.(jks|p12|pfx|keystore)$/.test(location))))
    kafka.set("ssl.keystore.type", "PKCS12");
  // A single listener may also request client certificates: listener.name.NAME.ssl.client.auth.
  if (kafka.names.some((name) => name.endsWith("ssl.client.auth") && (kafka.get(name) ?? "none") !== "none")) {
    // With the type JKS the node refuses the truststore, and says how to convert it.
    if (/\.(jks|p12|pfx|truststore)$/.test(kafka.get("ssl.truststore.location") ?? "")) kafka.set("ssl.truststore.type", "JKS");
    return;
  }
  // No listener requests client certificates, so the truststore is not needed.
  for (const name of ["location", "type", "password"]) kafka.take(`ssl.truststore.${name}`);
}

/** Bitnami's image finds its stores by fixed file names, and requires client certificates by default. */
function findForBitnami(kafka: KafkaVariables, exists: (path: string) => boolean): void {
  const password = kafka.take("certificate.password");
  const isPem = kafka.take("tls.type")?.toUpperCase() === "PEM";
  const auth = kafka.take("tls.client.auth") ?? "required";
  kafka.take("tls.truststore.file");
  for (const name of kafka.names) {
    const listener = /^tls\.(.+)\.client\.auth$/.exec(name)?.[1];
    const listenerAuth = listener === undefined ? undefined : kafka.take(name);
    if (listenerAuth !== undefined) kafka.set(`listener.name.${listener}.ssl.client.auth`, listenerAuth);
  }
  // Matches entries such as SSL://:9093, SASL_SSL://:9093 and CLIENT:SSL.
  const speaksTls = [...kafka.list("listeners"), ...kafka.list("listener.security.protocol.map")].some((entry) =>
    /(^|:|_)SSL(:\/\/|$)/i.test(entry),
  );
  if (!speaksTls) return;
  if (kafka.get("ssl.client.auth") === undefined) kafka.set("ssl.client.auth", auth);
  const ending = isPem ? "pem" : "jks";
  const folder = bitnamiFolders.find((path) => exists(join(path, `kafka.keystore.${ending}`)));
  if (folder === undefined || kafka.get("ssl.keystore.location") !== undefined) return;
  kafka.set("ssl.keystore.location", join(folder, `kafka.keystore.${ending}`));
  kafka.set("ssl.truststore.location", join(folder, `kafka.truststore.${ending}`));
  if (isPem) kafka.set("ssl.key.location", join(folder, "kafka.keystore.key"));
  if (password !== undefined) kafka.set(isPem ? "ssl.key.password" : "ssl.keystore.password", password);
}
