import { ANONYMOUS, kafka } from "@ottla/protocol";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { countErrorAndGetCode } from "../response-errors.ts";

// Ottla has no delegation tokens, and responds like a Kafka broker without `delegation.token.secret.key`. It lists these APIs because tools
// would otherwise identify the broker as Kafka 1.0 or older.

const NO_TIME = -1;

export const createDelegationToken = defineApi({
  api: kafka.apis.createDelegationToken,
  versions: [1, 3],
  handle: (broker, request) => ({
    errorCode: rejectionCode(broker, kafka.apis.createDelegationToken, request),
    principalType: "",
    principalName: "",
    issueTimestampMs: NO_TIME,
    expiryTimestampMs: NO_TIME,
    maxTimestampMs: NO_TIME,
    tokenId: "",
    hmac: new Uint8Array(),
  }),
});

export const renewDelegationToken = defineApi({
  api: kafka.apis.renewDelegationToken,
  versions: [1, 2],
  handle: (broker, request) => ({ errorCode: rejectionCode(broker, kafka.apis.renewDelegationToken, request), expiryTimestampMs: NO_TIME }),
});

export const expireDelegationToken = defineApi({
  api: kafka.apis.expireDelegationToken,
  versions: [1, 2],
  handle: (broker, request) => ({
    errorCode: rejectionCode(broker, kafka.apis.expireDelegationToken, request),
    expiryTimestampMs: NO_TIME,
  }),
});

export const describeDelegationToken = defineApi({
  api: kafka.apis.describeDelegationToken,
  versions: [1, 3],
  handle: (broker, request) => ({ errorCode: rejectionCode(broker, kafka.apis.describeDelegationToken, request), tokens: [] }),
});

/** Kafka tells only an authenticated client that tokens are turned off. Other clients may not ask for tokens at all. */
function rejectionCode({ metrics }: KafkaComponents, api: kafka.Api, { version, context }: KafkaRequest<unknown>): number {
  const isAnonymous = (context.principal ?? ANONYMOUS) === ANONYMOUS;
  const error = isAnonymous ? "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED" : "DELEGATION_TOKEN_AUTH_DISABLED";
  return countErrorAndGetCode(metrics, api.name, version, error);
}
