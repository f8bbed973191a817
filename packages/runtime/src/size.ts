const SIZE = /^(\d{1,19}(?:\.\d{1,19})?)\s*(?:([kmgt])(i?b)?|b|bytes?)?$/i;

/** Parses a size as people write it: 512, 500kB, 1.5 GiB. kB to TB are powers of 1000. KiB to TiB, and K to T, are powers of 1024.
 * @returns whole bytes; null for any other text */
export function parseSizeBytes(given: string): number | null {
  const [, count, prefix, suffix] = SIZE.exec(given.trim().toLowerCase()) ?? [];
  if (count === undefined) return null;
  const power = prefix === undefined ? 0 : "kmgt".indexOf(prefix) + 1;
  return Math.round(Number(count) * (suffix === "b" ? 1000 : 1024) ** power);
}
