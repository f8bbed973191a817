import { run } from "./program.ts";
import { printable } from "./terminal.ts";

run(process.argv.slice(2)).then(end, (error: unknown) => {
  process.stderr.write(printable(`${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`));
  // 70 is EX_SOFTWARE of sysexits.h: an internal error.
  end(70);
});

/**
 * Exits once the output is flushed. Without an explicit exit, a pending connection to a dead address would keep the process alive: grpc-js
 * leaves such attempts to the operating system, which stops trying after two minutes.
 */
function end(code: number): void {
  process.exitCode = code;
  process.stdout.write("", () => process.stderr.write("", () => process.exit()));
}
