import { isIP } from "node:net";
import { isEndpoint, isRegion, ObjectStoreError, type S3Location } from "@ottla/runtime";

export type Environment = Readonly<Record<string, string | undefined>>;

export interface BucketAddress {
  /** The URL of the bucket, without a "/" at its end. */
  readonly url: string;
  readonly region: string;
}

/** Undefined also for an empty variable. Files of secrets often end with a line break, so it is trimmed. */
export function variable(environment: Environment, name: string): string | undefined {
  return environment[name]?.trim() || undefined;
}

/** Where a bucket is. The options of the URL win over the environment. */
export function bucketAddress(location: S3Location, environment: Environment): BucketAddress {
  const firstOf = (names: readonly string[], isValid: (value: string) => boolean, expected: string): string | undefined => {
    for (const name of names) {
      const value = variable(environment, name);
      if (value === undefined) continue;
      if (!isValid(value)) throw new ObjectStoreError("refused", `Cannot use S3: ${name} must be ${expected}`);
      return value;
    }
    return undefined;
  };
  const region = location.region ?? firstOf(["AWS_REGION", "AWS_DEFAULT_REGION"], isRegion, "a name such as eu-west-1") ?? "us-east-1";
  const endpoint =
    location.endpoint ??
    firstOf(["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"], isEndpoint, "an address such as https://host:9000, without credentials");
  const server = new URL(endpoint ?? `https://s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`);
  const path = server.pathname.replace(/\/+$/, "");
  const { bucket } = location;
  // The wildcard certificates of AWS cover only one label.
  if (location.pathStyle ?? (endpoint !== undefined || !/^[a-z\d-]+$/.test(bucket)))
    return { url: `${server.origin}${path}/${bucket}`, region };
  if (isIP(server.hostname) !== 0 || server.hostname.startsWith("["))
    throw new ObjectStoreError("refused", `Cannot use path-style=false with ${server.origin}: it needs a host name, not an IP address`);
  return { url: `${server.protocol}//${bucket}.${server.host}${path}`, region };
}
