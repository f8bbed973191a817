// A record that crashes its consumer costs every record of the same fetch a delivery attempt. So fetches shrink as the delivery count
// rises, and a record is fetched alone for its last attempt. The thresholds are those of Kafka (KAFKA-17541).

/** The highest delivery count at which fetches keep their full size: half of the limit and at least two, but always below the limit. */
function usualDeliveries(deliveryLimit: number): number {
  return Math.min(deliveryLimit - 1, Math.max(2, Math.ceil(deliveryLimit / 2)));
}

/** Whether a record is delivered so often that it may be one that crashes consumers.
 * @param delivery its delivery count, including this delivery */
export function isSuspect(delivery: number, deliveryLimit: number): boolean {
  return delivery > 1 && delivery > usualDeliveries(deliveryLimit);
}

/** The most records that a fetch may have if a record with this delivery count is among them.
 * @param usualCount how many records the fetch would get otherwise */
export function fetchLimit(delivery: number, deliveryLimit: number, usualCount: number): number {
  if (!isSuspect(delivery, deliveryLimit)) return Infinity;
  if (delivery >= deliveryLimit) return 1;
  return Math.max(1, Math.floor(usualCount / 2 ** (delivery - usualDeliveries(deliveryLimit))));
}
