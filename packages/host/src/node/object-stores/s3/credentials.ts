import type https from "node:https";
import { createRequire } from "node:module";
import { messageOf, ObjectStoreError, onAbort } from "@ottla/runtime";
import { hasCode } from "../../disk/errors.ts";
import { type Environment, variable } from "./address.ts";

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

export type CredentialSource = (signal: AbortSignal) => Promise<Credentials>;

/** What is used of the optional package. Its provider caches the credentials, and renews them before they expire. */
export type LoadChain = () => { defaultProvider(options: ChainOptions): () => Promise<Credentials> };

interface ChainOptions {
  /** For the provider's clients of STS and SSO. Its requests to the metadata services of EC2 and ECS do not use this. */
  readonly clientConfig?: { readonly requestHandler: { readonly httpsAgent: https.Agent } };
}

const CHAIN_PACKAGE = "@aws-sdk/credential-provider-node";

/** @throws ObjectStoreError if the variables are missing */
export function environmentCredentials(url: string, environment: Environment): CredentialSource {
  const [accessKeyId, secretAccessKey, sessionToken] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"].map((name) =>
    variable(environment, name),
  );
  if (accessKeyId === undefined || secretAccessKey === undefined)
    throw new ObjectStoreError(
      "refused",
      `Cannot use ${url}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add the option credentials=chain to the URL to use a role`,
    );
  // The error for an invalid header would quote it.
  if (/[^ -~]/.test(`${accessKeyId}${sessionToken ?? ""}`))
    throw new ObjectStoreError("refused", `Cannot use ${url}: AWS_ACCESS_KEY_ID and AWS_SESSION_TOKEN must each be one line of ASCII`);
  return () => Promise.resolve({ accessKeyId, secretAccessKey, sessionToken });
}

/** The credentials that the AWS SDK finds, such as those of a role.
 * @param httpsAgent connects to STS and SSO; null leaves that to the SDK, which knows no proxies
 * @throws ObjectStoreError if the package is not installed */
export function chainCredentials(
  url: string,
  httpsAgent: https.Agent | null,
  load: LoadChain = () => createRequire(import.meta.url)(CHAIN_PACKAGE),
): CredentialSource {
  let provide: () => Promise<Credentials>;
  try {
    provide = load().defaultProvider(httpsAgent === null ? {} : { clientConfig: { requestHandler: { httpsAgent } } });
  } catch (error) {
    const why = hasCode(error, "MODULE_NOT_FOUND") ? `install it beside Ottla with: npm install ${CHAIN_PACKAGE}` : messageOf(error);
    throw new ObjectStoreError("refused", `Cannot use ${url}: credentials=chain needs the package ${CHAIN_PACKAGE}; ${why}`, {
      cause: error,
    });
  }
  return (signal) =>
    new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const removeAbortListener = onAbort(signal, () => reject(signal.reason));
      const fail = (error: unknown): void => reject(new ObjectStoreError("unavailable", `found no credentials: ${messageOf(error)}`));
      void provide().then(resolve, fail).finally(removeAbortListener);
    });
}
