/** Each partition costs a read of its own, so no share is smaller than this. The partitions that get none come first in the next response. */
const SHARE_MIN_BYTES = 64 << 10;
/** For the same reason, at most this many partitions with a backlog share one response. */
const SHARES_MAX = 32;

/**
 * The most that one partition gets of a response that has no room for all that the client has asked for. Partitions that need less than
 * an equal share leave the rest to the others. Infinity if there is room for everything.
 * @param demands the bytes that each partition would return
 */
export function fairShareBytes(demands: readonly number[], responseBytes: number): number {
  const ascending = demands.filter((bytes) => bytes > 0).sort((one, other) => one - other);
  let leftBytes = responseBytes;
  for (const [served, bytes] of ascending.entries()) {
    const shareBytes = leftBytes / (ascending.length - served);
    if (bytes > shareBytes) return Math.floor(Math.max(shareBytes, responseBytes / SHARES_MAX, SHARE_MIN_BYTES));
    leftBytes -= bytes;
  }
  return Infinity;
}
