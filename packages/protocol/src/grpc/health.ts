import { type MessageType, messageType } from "./wire/message.ts";

/** The request of gRPC's standard health service. `service` is the name of the service to check, or "" for the whole server.
 * @see https://github.com/grpc/grpc-proto/blob/master/grpc/health/v1/health.proto */
export interface HealthCheckRequest {
  service: string;
}

export const HealthCheckRequest: MessageType<HealthCheckRequest> = messageType<HealthCheckRequest>({
  empty: () => ({ service: "" }),
  read: (r, m) => {
    while (r.more()) {
      const tag = r.tag("HealthCheckRequest");
      // The protobuf tag 10 is field 1, length-delimited.
      if (tag === 10) m.service = r.string("HealthCheckRequest.service");
      else r.skip(tag, "HealthCheckRequest");
    }
  },
  write: (w, m) => {
    // The writer fills its buffer from the end, so the tag is written after its value.
    if (m.service !== "") w.string(m.service).tag(10);
  },
});

const servingStatus = { SERVING: 1, NOT_SERVING: 2, SERVICE_UNKNOWN: 3 } as const;
export type ServingStatus = keyof typeof servingStatus;

/** Encodes a HealthCheckResponse. Its only field, number 1, is the status. */
export function encodeServingStatus(status: ServingStatus): Uint8Array {
  // The protobuf tag 8 is field 1, a varint.
  return Uint8Array.of(8, servingStatus[status]);
}
