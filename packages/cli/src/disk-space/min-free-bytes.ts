import type { Admin, CallOptions } from "@ottla/client";
import { ProtocolError, resolveMinFreeBytes } from "@ottla/protocol";

/** The free space below which a broker refuses writes. Null if the broker does not tell this user, or is Kafka, which has no such limit. */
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
