/**
 * A test runs much code for a short time, and with the defaults V8 spends a quarter of the processor time on compilation. With less
 * inlining each compilation is shorter. With a larger heap there are fewer full garbage collections, which discard compiled code. Garbage
 * is collected on the main thread, because the other workers need the other cores.
 */
export const TEST_V8_OPTIONS: readonly string[] = [
  "--max-semi-space-size=64",
  "--initial-heap-size=512",
  "--single-threaded-gc",
  "--max-inlined-bytecode-size=120",
  "--max-inlined-bytecode-size-cumulative=250",
  "--no-flush-bytecode",
];

/**
 * In virtual time a long pause does no harm, so garbage is collected in one go. Most functions never run often enough to be optimized, so
 * each is compiled to simple machine code (Sparkplug) at once.
 */
export const SIMULATION_V8_OPTIONS: readonly string[] = [
  ...TEST_V8_OPTIONS,
  "--initial-heap-size=1024",
  "--no-incremental-marking",
  "--always-sparkplug",
];
