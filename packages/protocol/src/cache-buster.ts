/** The usual names of such parameters, and a bare number as in `?0.4711`. */
const NAME = /^(?:_(?:[rtv]|ts|dc|\d*)|[\d.]+|[rv]|cb|ver|rnd|rand(?:om)?|nonce|bust(?:er)?|.*cache.*)$/i;
const TIME_NAME = /^_?(?:t|ts|time(?:stamp)?|now)$/i;
/** The caller's clock may be off by this much. */
const CLOCK_ERROR_MS = 600_000;

/**
 * Whether a parameter of a URL only makes that URL unique, so that no cache answers the request. Other unknown parameters are rejected,
 * because their sender expects an effect. That includes a `timestamp` that is not the current time, in seconds or milliseconds.
 */
export function isCacheBuster(name: string, value: string, nowMs: number): boolean {
  if (NAME.test(name)) return true;
  const isNow = [1, 1000].some((unitMs) => Math.abs(Number(value) * unitMs - nowMs) < CLOCK_ERROR_MS);
  return TIME_NAME.test(name) && isNow;
}
