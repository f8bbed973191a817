import { cipherSuites } from "../cipher-suites.ts";
import { principalRules } from "../principal-rules.ts";
import { list, oneOf, password, string } from "../setting-types.ts";
import { InvalidValue } from "../setting.ts";

const VERSIONS = ["TLSv1.2", "TLSv1.3"];

/** Shell commands, suggested in error messages, that convert unsupported key and certificate files. */
export const keyConversionCommands = {
  jksToPkcs12: "keytool -importkeystore -srckeystore FILE -destkeystore FILE.p12 -deststoretype PKCS12",
  pkcs12ToPem: "openssl pkcs12 -in FILE -nokeys -out ca.pem",
  derToPem: "openssl x509 -inform DER -in FILE -out FILE.pem",
} as const;

/** The settings for TLS. Each can also be set per listener: `listener.name.external.ssl.keystore.location`.
 * `refused` is a hint that is appended to the error for a value that is not allowed. */
export const tlsSettings = {
  sslKeystoreType: oneOf(["PEM", "PKCS12"], {
    default: "PEM",
    doc: "The format of ssl.keystore.location. Convert a Java keystore (JKS) to PKCS12 with keytool -importkeystore -deststoretype PKCS12.",
    refused: `convert a JKS file with ${keyConversionCommands.jksToPkcs12}`,
  }),
  sslKeystoreLocation: string({
    default: "",
    allowEmpty: true,
    doc: "The file with the certificate of this node and its private key. A renewed file is used within half a minute, without a restart. ottla cert create generates such a file.",
  }),
  sslKeystorePassword: password({ doc: "The password of a keystore in PKCS12." }),
  sslKeystoreCertificateChain: string({
    default: "",
    allowEmpty: true,
    doc: "The certificate of this node in PEM, followed by any intermediate CA certificates. An alternative to ssl.keystore.location.",
  }),
  sslKeystoreKey: password({ doc: "The private key of ssl.keystore.certificate.chain, in PEM." }),
  sslKeyLocation: string({
    default: "",
    allowEmpty: true,
    doc: "The file with the private key in PEM, if ssl.keystore.location holds only the certificate, as cert-manager and Let's Encrypt write them. A renewed key is loaded together with the renewed certificate. Kafka has no such setting.",
  }),
  sslKeyPassword: password({ doc: "The password of a private key that is encrypted in PEM." }),
  sslTruststoreType: oneOf(["PEM"], {
    default: "PEM",
    doc: "The format of ssl.truststore.location.",
    refused: `convert a PKCS12 file to PEM with ${keyConversionCommands.pkcs12ToPem}; convert a JKS file to PKCS12 first, with ${keyConversionCommands.jksToPkcs12}`,
  }),
  sslTruststoreLocation: string({
    default: "",
    allowEmpty: true,
    doc: "The file with the trusted CA certificates, against which the certificates of clients and other nodes are verified. A changed file is used without a restart, as with ssl.keystore.location.",
  }),
  sslTruststoreCertificates: string({
    default: "",
    allowEmpty: true,
    doc: "The trusted CA certificates in PEM. An alternative to ssl.truststore.location.",
  }),
  sslCrlLocation: string({
    default: "",
    allowEmpty: true,
    doc: "The file with the certificate revocation lists (CRLs) in PEM, one for each trusted CA. Certificates on these lists are refused, between nodes too. A changed file is used without a restart, as with ssl.keystore.location, and closes open connections whose certificates it revokes. ottla cert revoke generates such a file. Kafka has no such setting; it uses a Java property for this.",
  }),
  sslClientAuth: oneOf(["none", "requested", "required"], {
    default: "none",
    doc: "Whether clients must present a certificate. A certificate that no trusted CA has signed is always refused. Between nodes certificates are always required. On SASL_SSL listeners, whose clients have a password or a token, only listener.name.NAME.ssl.client.auth applies.",
  }),
  sslPrincipalMappingRules: principalRules(
    "How the name in a client's certificate becomes its principal: RULE:pattern/replacement/, optionally followed by L or U for lower or upper case. Rules are separated by commas; the first rule whose pattern matches the whole name applies. DEFAULT keeps the whole name. Patterns use RE2 syntax, which has no lookahead (?!…): to exclude names from a rule, match them with an earlier rule.",
  ),
  sslEnabledProtocols: list({
    default: VERSIONS,
    allowed: "TLSv1.2, TLSv1.3 or both",
    doc: "The enabled TLS versions.",
    check(versions) {
      if (versions.length === 0 || versions.some((version) => !VERSIONS.includes(version)))
        throw new InvalidValue("must be TLSv1.2, TLSv1.3 or both; older versions are not safe");
    },
  }),
  sslCipherSuites: cipherSuites("The cipher suites that are allowed, by their names in Java."),
} as const;
