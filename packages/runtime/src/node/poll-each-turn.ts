/**
 * How many immediates are queued per iteration of the event loop. They are batched because the system calls of an iteration cost more than
 * most calls of `turn`.
 */
const TURNS_PER_ITERATION = 64;

/**
 * Calls `turn` repeatedly, each time from a `setImmediate` callback, until it returns a value. Between two calls all pending promise
 * callbacks run. The simulated clock uses this to run its events one at a time.
 */
export function pollEachTurn<T>(turn: () => T | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    let isSettled = false;
    const runTurn = (): void => {
      if (isSettled) return;
      try {
        const result = turn();
        if (result === undefined) return;
        isSettled = true;
        resolve(result);
      } catch (error) {
        isSettled = true;
        reject(error);
      }
    };
    const queueTurns = (): void => {
      if (isSettled) return;
      for (let count = 0; count < TURNS_PER_ITERATION; count += 1) setImmediate(runTurn);
      setImmediate(queueTurns);
    };
    setImmediate(queueTurns);
  });
}
