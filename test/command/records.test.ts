import { spawnSync } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command, NodeProcess } from "../rigs/node-process.ts";
import { ottla as run, type Outcome } from "./ottla.ts";

let directory: string;
let node: NodeProcess;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-command-"));
  node = await NodeProcess.start({ dataDir: join(directory, "data"), settings: { "grpc.listeners": "127.0.0.1:0" } });
});

afterAll(async () => {
  await node.stop();
  await rm(directory, { recursive: true, force: true });
});

function ottla(args: readonly string[], options: Parameters<typeof run>[1] = {}): Promise<Outcome> {
  return run(args, { ...options, env: { OTTLA_BOOTSTRAP: node.bootstrap.join(","), ...options.env } });
}

const ok = (stdout: string | RegExp): object => ({ code: 0, stdout: typeof stdout === "string" ? stdout : expect.stringMatching(stdout) });

test("lines go in and come out in order, with keys, headers and positions", async () => {
  expect(await ottla(["topic", "create", "letters", "--partitions", "1"])).toMatchObject(ok(/letters +1 +1 +created/));
  expect(await ottla(["produce", "letters", "-k", ":", "-H", "from=test"], { input: "a:alpha\nb:beta\nc:\n" })).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("3 records acknowledged in letters"),
  });
  expect(await ottla(["consume", "letters", "--format", "%o %k=%v %h\\n"])).toMatchObject(
    ok("0 a=alpha from=test\n1 b=beta from=test\n2 c= from=test\n"),
  );
  expect(await ottla(["consume", "letters", "--from", "1", "--to", "2"])).toMatchObject(ok("beta\n"));
  expect(await ottla(["consume", "letters", "--from", "-1", "--format", "%k"])).toMatchObject(ok("c"));
  expect(await ottla(["consume", "letters", "-n", "2", "--format", "%k"])).toMatchObject(ok("ab"));
});

test("JSON that was consumed is produced again, and a date finds its record", async () => {
  await ottla(["topic", "create", "dated", "--config", "retention.ms=-1"]);
  const file = join(directory, "dated.json");
  await writeFile(
    file,
    '{"key":"k1","value":"one","timestamp":978307200000}\n{"key":"k2","value":null,"timestamp":978393600000,"headers":[["h",null],["h","2"]]}\n',
  );
  expect(await ottla(["produce", "dated", "--format", "json", "--file", file])).toMatchObject({ code: 0 });
  expect(await ottla(["consume", "dated", "--from", "2001-01-02", "--format", "json"])).toMatchObject(
    ok('{"topic":"dated","partition":0,"offset":1,"timestamp":978393600000,"key":"k2","value":null,"headers":[["h",null],["h","2"]]}\n'),
  );
  expect(await ottla(["offsets", "topic", "dated", "--at", "2001-01-02", "--json"])).toMatchObject(ok(/"offset": 1/));
});

test("records from standard input that retention would delete at once are rejected, with how to keep them", async () => {
  await ottla(["topic", "create", "short"]);
  const input = '{"key":"k","value":"old","timestamp":978307200000}\n';
  const { stderr, code } = await ottla(["produce", "short", "--format", "json"], { input });
  expect(code).toBe(1);
  expect(stderr).toContain("from 2001-01-01T00:00:00.000Z, which the retention of topic short (retention.ms=604800000) would delete");
  expect(stderr).toContain("ottla topic alter short --set retention.ms=-1");
});

test("a line that is not a record ends the command, with its number and how many records were written before", async () => {
  await ottla(["topic", "create", "lines"]);
  const { code, stderr } = await ottla(["produce", "lines", "-k", ":"], { input: "a:1\nb\nc:3\n" });
  expect(code).toBe(1);
  expect(stderr).toMatch(/^1 record acknowledged in lines.*\nottla: standard input, line 2 has no key separator ":"/);
  expect(await ottla(["produce", "lines", "-f", join(directory, "missing")])).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/ottla: Cannot read .*missing: ENOENT/),
  });
});

test("a folder as standard input is refused", () => {
  const folder = openSync(directory, "r");
  const { status, stderr } = spawnSync(process.execPath, [command, "produce", "lines"], {
    stdio: [folder, "pipe", "pipe"],
    encoding: "utf8",
  });
  closeSync(folder);
  expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringContaining("ottla: Standard input is a folder; name the files") });
});

test("values go in and out byte for byte, whatever they are", async () => {
  await ottla(["topic", "create", "bytes", "--partitions", "1"]);
  await ottla(["produce", "bytes", "-k", ":"], { input: Buffer.from([0xff, 0x3a, 0, 0xe9, 0x0d, 0x0a]) });
  expect(await ottla(["consume", "bytes", "--json"])).toMatchObject(ok(/"key":\{"base64":"\/w=="\},"value":\{"base64":"AOk="\}/));
  await ottla(["produce", "bytes"], { input: Buffer.from("\ufeffn\u00e4he\r\n", "utf16le") });
  expect(await ottla(["consume", "bytes", "--from", "1"])).toMatchObject(ok("n\u00e4he\n"));
});

test("a record that cannot be written is reported at once, even while no more input comes", async () => {
  await ottla(["topic", "create", "small", "--partitions", "1"]);
  expect(await ottla(["produce", "small", "-p", "7"], { input: "x\n", keepsInputOpen: true })).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^0 records acknowledged in small .*\nottla: .*partition 7/),
  });
});

test("a group resumes where it stopped, and can be described, reset and deleted", async () => {
  await ottla(["topic", "create", "queue"]);
  await ottla(["produce", "queue"], { input: "1\n2\n3\n4\n" });
  expect(await ottla(["consume", "queue", "-g", "workers", "-n", "3"])).toMatchObject(ok("1\n2\n3\n"));
  expect(await ottla(["consume", "queue", "-g", "workers"])).toMatchObject(ok("4\n"));
  expect(await ottla(["group", "offsets", "workers"])).toMatchObject(ok(/queue +0 +4 +4 +0 /));
  await ottla(["group", "reset-offsets", "workers", "--topic", "queue", "--to-offset", "1", "--execute"]);
  expect(await ottla(["group", "offsets", "workers"])).toMatchObject(ok(/queue +0 +1 +4 +3 /));
  expect(await ottla(["group", "list"])).toMatchObject(ok(/workers +Empty +0 +1 /));
  expect(await ottla(["group", "delete", "workers"])).toMatchObject(ok(/workers .*deleted/));
  expect(await ottla(["consume", "queue", "-g", "workers", "-n", "1"])).toMatchObject(ok("1\n"));
});

test("a group commits only records that were printed, even if one partition reaches its end before the others", async () => {
  await ottla(["topic", "create", "halves", "-p", "2"]);
  for (const partition of ["0", "1"]) await ottla(["produce", "halves", "-p", partition], { input: "a\nb\nc\n" });
  expect(await ottla(["consume", "halves", "-g", "careful", "--to", "1"])).toMatchObject(ok("a\na\n"));
  expect(await ottla(["group", "offsets", "careful"])).toMatchObject(ok(/halves +0 +1 +3 +2 .*\nhalves +1 +1 +3 +2 /));
  expect(await ottla(["consume", "halves", "-g", "careful"])).toMatchObject({ code: 0, stdout: expect.stringMatching(/^(b\nc\n){2}$/) });
});

test("an offset that a partition does not hold is reported, and reading begins at the nearest one", async () => {
  await ottla(["topic", "create", "few"]);
  await ottla(["produce", "few"], { input: "a\nb\nc\n" });
  const beyond = await ottla(["consume", "few", "--from", "9"]);
  expect(beyond).toMatchObject({ code: 0, stdout: "", stderr: expect.stringContaining("few/0 ends at 3, before --from 9") });
  await ottla(["topic", "trim", "few", "--partition", "0", "--before", "1"]);
  const below = await ottla(["consume", "few", "--from", "0"]);
  expect(below).toMatchObject({ code: 0, stdout: "b\nc\n", stderr: expect.stringContaining("few/0 begins at 1, after --from 0") });
});

test("topics are listed, described, altered, trimmed and deleted", async () => {
  await ottla(["topic", "create", "shape", "-p", "2", "-c", "retention.ms=1000000"]);
  expect(await ottla(["topic", "list"])).toMatchObject(ok(/shape +2 +1/));
  expect(await ottla(["topic", "alter", "shape", "-p", "3", "--set", "segment.bytes=1048576", "--delete", "retention.ms"])).toMatchObject(
    ok(/segment.bytes=1048576\nPARTITION/),
  );
  await ottla(["produce", "shape", "-p", "2"], { input: "x\ny\n" });
  expect(await ottla(["topic", "trim", "shape", "--partition", "2", "--before", "1"])).toMatchObject(ok(/shape +2 +1/));
  expect(await ottla(["consume", "shape"])).toMatchObject(ok("y\n"));
  expect(await ottla(["topic", "trim", "shape", "--before", "end"])).toMatchObject(ok(/shape +0 +0\nshape +1 +0\nshape +2 +2\n/));
  expect(await ottla(["topic", "delete", "shape"])).toMatchObject({ code: 0 });
  expect(await ottla(["topic", "describe", "shape"])).toMatchObject({ code: 1, stderr: expect.stringContaining("shape") });
});

test("status and features are printed for people and for programs", async () => {
  expect(await ottla(["cluster", "status"])).toMatchObject(ok(/^Healthy\nCluster [\w-]{22}, /));
  const { stdout } = await ottla(["cluster", "status", "--json"]);
  expect(JSON.parse(stdout)).toMatchObject({
    healthy: true,
    controllerId: 1,
    nodes: [{ nodeId: 1, broker: true, voter: true, fenced: false }],
  });
  expect(await ottla(["feature", "describe"])).toMatchObject(ok(/metadata.version +(\d+) +\d+ to \1\n/));
});

test("an interrupted ottla produce says for how many records it is unknown whether they are stored", async () => {
  await ottla(["topic", "create", "frozen"]);
  const input = "x\n".repeat(100_000);
  const produced = ottla(["produce", "frozen", "--print-offsets"], {
    input,
    keepsInputOpen: true,
    interruptOn: "frozen 0 ",
    beforeInterrupt: () => process.kill(node.pid, "SIGSTOP"),
  });
  try {
    expect(await produced).toMatchObject({ code: 130, stderr: expect.stringMatching(/ more were sent and not acknowledged by then/) });
  } finally {
    process.kill(node.pid, "SIGCONT");
  }
});

test("following ends in order at SIGINT, with its offsets committed", async () => {
  await ottla(["topic", "create", "live"]);
  await ottla(["produce", "live"], { input: "one\ntwo\n" });
  expect(await ottla(["consume", "live", "--follow", "-g", "followers"], { interruptOn: "two" })).toMatchObject({
    code: 130,
    stdout: "one\ntwo\n",
  });
  expect(await ottla(["group", "offsets", "followers"])).toMatchObject(ok(/live +0 +2 +2 +0 /));
});

test.each([
  [["topic", "create", "bad name"], 1, /bad name/],
  [["topic", "create", "letters"], 1, /letters.*exists/],
  [["topic", "create", "t", "-p", "0"], 2, /--partitions is 0; expected a whole number from 1/],
  [["topic", "create", "t", "-c", "retention.msx=1"], 1, /retention.msx.*retention.ms/],
  [["topic", "create", "t", "-r", "3"], 1, /3.*1/],
  [["consume", "nowhere"], 1, /nowhere/],
  [["consume", "letters", "-p", "7"], 2, /letters has no partition 7; it has 0 to 0/],
  [["consume", "letters", "--from", "yesterday"], 2, /--from is "yesterday"/],
  [["topic", "list", "-b", "localhost:99999"], 2, /bootstrap entry "localhost:99999": it must be host:port/],
  [["produce"], 2, /missing required argument 'topic'/],
  [["tpoic"], 2, /unknown command 'tpoic'/],
  [["config", "describe"], 2, /--topic NAME, --node ID/],
] as [string[], number, RegExp][])("ottla %j is refused with exit code %i and says why", async (args, code, text) => {
  expect(await ottla(args)).toMatchObject({ code, stderr: expect.stringMatching(text) });
});

test("a benchmark takes its topic as an argument, or with --topic", async () => {
  expect(await ottla(["bench", "produce", "measured", "-n", "10", "-s", "10"])).toMatchObject(ok(/^10 records produced/));
  expect(await ottla(["bench", "consume", "-t", "measured"])).toMatchObject(ok(/^10 records consumed/));
  expect(await ottla(["bench", "consume", "measured", "-t", "other"])).toMatchObject({
    code: 2,
    stderr: "ottla: The topic is given twice, as measured and with --topic other; give one of them\n",
  });
});
