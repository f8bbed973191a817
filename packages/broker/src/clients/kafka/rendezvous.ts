import { murmur2 } from "@ottla/protocol";

/**
 * Chooses a broker for a key by rendezvous hashing. All brokers make the same choice, and when one stops, only its own keys get another.
 * @returns undefined if `brokers` is empty
 */
export function brokerFor<Broker extends { readonly nodeId: number }>(key: string, brokers: readonly Broker[]): Broker | undefined {
  let [best, bestWeight]: [Broker | undefined, number] = [undefined, -1];
  for (const broker of brokers) {
    const weight = murmur2(Buffer.from(`${broker.nodeId} ${key}`)) >>> 0;
    if (weight > bestWeight || (weight === bestWeight && broker.nodeId < (best?.nodeId ?? 0))) [best, bestWeight] = [broker, weight];
  }
  return best;
}
