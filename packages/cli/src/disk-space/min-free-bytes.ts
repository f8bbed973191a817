import type { Admin, CallOptions } from "@ottla/client";
import { ProtocolError, resolveMinFreeBytes } from "@ottla/protocol";

/**
 * The free disk space below which a broker rejects writes (log.min.free.bytes). Null if the request for the setting fails, for example
 * because the user lacks the permission, or if the broker is a Kafka broker, which has no such setting.
 */
export async function minFreeBytesOf(
  admin: Pick<Admin, "describeConfigs">,
  { nodeId, totalBytes }: { readonly nodeId: number; readonly totalBytes: number },
  options: CallOptions,
): Promise<number | null> {
  try {
    const [described] = await admin.describeConfigs([{ broker: nodeId }], { ...options, names: ["log.min.free.bytes"] });
    const setting = described?.configs[0]?.value;
    return setting ? resolveMinFreeBytes(Number(setting), totalBytes) : null;
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}
