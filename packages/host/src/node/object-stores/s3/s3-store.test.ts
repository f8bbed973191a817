import { createHash, subtle } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { inspect } from "node:util";
import { ManualClock, nodeClock, type ObjectStore, parseObjectStoreUrl, type S3Location } from "@ottla/runtime";
import { describe, expect, onTestFinished, test } from "vitest";
import { listed } from "../../../contract/object-store-contract.ts";
import { NodeDisk } from "../../disk/node-disk.ts";
import { nodeObjectStores } from "../node-object-stores.ts";
import { bucketAddress } from "./address.ts";
import type { S3Options } from "./s3-client.ts";

const { signal } = new AbortController();
const keys = { AWS_ACCESS_KEY_ID: "key-id", AWS_SECRET_ACCESS_KEY: "hunter2", AWS_SESSION_TOKEN: "hunter3" };

interface Received {
  readonly line: string;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: string;
}

type Answer = (response: http.ServerResponse, request: Received) => void;

const answer =
  (status: number, body = "", headers: http.OutgoingHttpHeaders = {}): Answer =>
  (response) =>
    void response.writeHead(status, headers).end(body);
const error = (status: number, code: string, more = "", headers: http.OutgoingHttpHeaders = {}): Answer =>
  answer(status, `<Error><Code>${code}</Code>${more}</Error>`, headers);
const silence: Answer = () => {};

function open(url: string, options: Partial<S3Options> = {}): ObjectStore {
  const times = { firstPauseMs: 1, ...options.times };
  const store = nodeObjectStores({ disk: new NodeDisk(), clock: nodeClock, environment: keys, ...options, times }).open(url);
  onTestFinished(() => store.close());
  return store;
}

/** A store whose server gives these answers in turn, and then repeats the last one. */
async function scripted(
  answers: Answer[],
  { query = "", ...options }: Partial<S3Options> & { query?: string } = {},
): Promise<{ store: ObjectStore; requests: Received[]; server: http.Server }> {
  const requests: Received[] = [];
  const server = http.createServer((request, response) => {
    const respond = (body: string): void => {
      const received = { line: `${request.method} ${request.url}`, headers: request.headers, body };
      answers[Math.min(requests.push(received), answers.length) - 1]!(response, received);
    };
    text(request).then(respond, () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { store: open(`s3://backups/shop?endpoint=${endpoint}${query}`, options), requests, server };
}

const read = async (store: ObjectStore, position?: number, length = 1): Promise<string> =>
  Buffer.from(await store.get("a", position === undefined ? null : { position, length }, signal)).toString();

test.each<[string, Record<string, string>, string, string]>([
  ["s3://backups", {}, "https://backups.s3.us-east-1.amazonaws.com", "us-east-1"],
  ["s3://backups", { AWS_DEFAULT_REGION: "cn-north-1" }, "https://backups.s3.cn-north-1.amazonaws.com.cn", "cn-north-1"],
  ["s3://my.backups", { AWS_REGION: "eu-west-1", AWS_DEFAULT_REGION: "x" }, "https://s3.eu-west-1.amazonaws.com/my.backups", "eu-west-1"],
  ["s3://backups", { AWS_ENDPOINT_URL: "http://a", AWS_ENDPOINT_URL_S3: "http://b:9000/s3/" }, "http://b:9000/s3/backups", "us-east-1"],
  ["s3://backups?endpoint=https://c&path-style=false&region=auto", { AWS_ENDPOINT_URL: "http://a" }, "https://backups.c", "auto"],
])("%s with %j is at %s", (url, environment, expected, region) => {
  expect(bucketAddress(parseObjectStoreUrl(url) as S3Location, environment)).toEqual({ url: expected, region });
});

test.each<[Record<string, string>, string]>([
  [{ AWS_SECRET_ACCESS_KEY: "" }, "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"],
  [{ AWS_SESSION_TOKEN: "hunter\n3" }, "must each be one line"],
  [{ AWS_ENDPOINT_URL: "http://me:hunter2@host" }, "AWS_ENDPOINT_URL must be an address"],
  [{ AWS_REGION: "eu/west" }, "AWS_REGION must be a name"],
  [{ AWS_CA_BUNDLE: "no-such-file.pem" }, "Cannot read the file that AWS_CA_BUNDLE names"],
])("the environment %j is refused", (environment, message) => {
  const opening = (): unknown => open("s3://backups", { environment: { ...keys, ...environment } });
  expect(opening).toThrow(message);
  expect(opening).not.toThrow("hunter");
});

test("an upload asks for encryption, and signs that and the session token", async () => {
  const { store, requests } = await scripted([answer(200)], { query: "&sse=aws:kms&sse-kms-key-id=alias/shop" });
  await store.put("packs/1", [Buffer.from("ab"), Buffer.from("c")], signal);
  expect(requests).toMatchObject([{ line: "PUT /backups/shop/packs/1", body: "abc" }]);
  expect(requests[0]!.headers).toMatchObject({
    "x-amz-server-side-encryption": "aws:kms",
    "x-amz-server-side-encryption-aws-kms-key-id": "alias/shop",
    "x-amz-security-token": "hunter3",
    authorization: expect.stringContaining("x-amz-security-token;x-amz-server-side-encryption;"),
  });
});

test("requests share a connection", async () => {
  const { store, server } = await scripted([answer(200, "x"), answer(200), error(404, "NoSuchKey"), answer(200, "x")]);
  let connections = 0;
  server.on("connection", () => connections++);
  await read(store);
  await store.put("a", [Buffer.from("x")], signal);
  await expect(read(store)).rejects.toMatchObject({ kind: "missing" });
  await read(store, 0);
  expect(connections).toBe(1);
});

describe("failures", () => {
  const reset: Answer = (response) => void response.destroy();
  const cutShort: Answer = (response) => void response.writeHead(200, { "content-length": 9 }).write("abc", () => response.destroy());

  test("that are temporary are retried", async () => {
    expect(await read((await scripted([error(503, "SlowDown"), reset, cutShort, answer(200, "whole")])).store)).toBe("whole");
    const { store, requests } = await scripted([answer(429), error(400, "RequestTimeout"), answer(200)]);
    await store.put("a", [Buffer.from("abc")], signal);
    expect(requests.map(({ body }) => body)).toEqual(["abc", "abc", "abc"]);
  });

  test.each([
    "ThrottlingException",
    "KMS.ThrottlingException",
    "Throttling",
    "RequestThrottled",
    "RequestLimitExceeded",
    "TooManyRequestsException",
    "KMS.KMSInternalException",
    "KMS.DependencyTimeoutException",
    "RequestTimeoutException",
    "XAmzContentSHA256Mismatch",
  ])("with the status 400 and the code %s are retried", async (code) => {
    const { store, requests } = await scripted([error(400, code)]);
    await expect(store.put("a", [Buffer.from("abc")], signal)).rejects.toMatchObject({ kind: "unavailable" });
    expect(requests).toHaveLength(4);
  });

  test("in the body of a response with status 200 are retried", async () => {
    const late = error(200, "InternalError");
    const upload = await scripted([late, answer(200)]);
    await upload.store.put("a", [Buffer.from("abc")], signal);
    expect(upload.requests).toHaveLength(2);
    const whole = "<ListBucketResult><Contents><Key>shop/a</Key></Contents></ListBucketResult>";
    const listing = await scripted([late, answer(200, whole.slice(0, 40)), answer(200, whole)]);
    expect(await listed(listing.store)).toMatchObject([{ key: "a" }]);
    expect(await read((await scripted([late])).store)).toContain("InternalError");
  });

  test("that persist fail the request after four attempts", async () => {
    const { store, requests } = await scripted([error(500, "InternalError")]);
    await expect(read(store)).rejects.toMatchObject({
      kind: "unavailable",
      message: "Cannot read a in s3://backups/shop: HTTP 500 InternalError",
    });
    expect(requests).toHaveLength(4);
  });

  test.each<[string, Answer]>([
    ["add the option region=eu-west-1", error(301, "PermanentRedirect", "", { "x-amz-bucket-region": "eu-west-1" })],
    ["add the option region=eu-west-2", error(400, "AuthorizationHeaderMalformed", "<Region>eu-west-2</Region>")],
    ["follows no redirects", answer(307, "", { location: "/elsewhere" })],
    ["s ahead", error(403, "RequestTimeTooSkewed", "", { date: "Wed, 01 Jan 2020 00:00:00 GMT" })],
    ["renew AWS_SESSION_TOKEN", error(400, "InvalidToken", "<Message>hunter3 is bad</Message><Token-0>hunter3</Token-0>")],
    ["KMS.DisabledException", error(400, "KMS.DisabledException")],
    ["allow s3:ListBucket", error(403, "AccessDenied")],
    ["restore the archived object", error(403, "InvalidObjectState")],
    ["the endpoint is an S3 server", answer(404, "<html>Not found</html>")],
    ["larger than the limit", answer(200, "", { "content-length": 2 ** 40 })],
  ])("that come from a wrong setup are not retried, and the error says: %s", async (fix, given) => {
    const { store, requests } = await scripted([given]);
    const failure: unknown = await read(store).catch((thrown: unknown) => thrown);
    expect(failure).toMatchObject({ kind: "refused", message: expect.stringContaining(fix) });
    expect(inspect(failure)).not.toContain("hunter");
    expect(requests).toHaveLength(1);
  });

  test("a silent server meets the deadlines", async () => {
    const stalled: Answer = (response) => void response.writeHead(200).write("abc");
    for (const given of [silence, stalled])
      await expect(read((await scripted([given], { times: { idleMs: 10 } })).store)).rejects.toMatchObject({
        kind: "unavailable",
        message: expect.stringContaining("no progress for 10 ms"),
      });
  });

  test("a request ends with its signal, and when the store is closed", async () => {
    const controller = new AbortController();
    const reason = new Error("stopped");
    const { store } = await scripted([() => controller.abort(reason), () => store.close()]);
    await expect(store.get("a", null, controller.signal)).rejects.toBe(reason);
    await expect(read(store)).rejects.toThrow("the store was closed");
    await expect(read(store)).rejects.toThrow("the store was closed");
  });
});

describe("on a slow link", () => {
  const object = Buffer.from(Array.from({ length: 200_000 }, (_, at) => at % 251));
  const upload = (store: ObjectStore): Promise<void> => store.put("a", [Buffer.alloc(4 << 20)], signal);
  const isPing = ({ line }: Received): boolean => line.startsWith("HEAD");

  /** Lets virtual time pass until the work ends, slowly enough for the real sockets and the signer's threads to keep up. */
  async function run<T>(clock: ManualClock, work: Promise<T>): Promise<T> {
    const state = { hasEnded: false };
    const end = (): void => void (state.hasEnded = true);
    work.then(end, end);
    while (!state.hasEnded) {
      for (let turn = 0; turn < 5; turn++) await subtle.digest("SHA-256", object.subarray(0, 1)).then(() => setImmediate());
      await clock.advance(500);
    }
    return work;
  }

  /** Sends the object in pieces, one every five seconds. */
  const dripping =
    (clock: ManualClock, pieceBytes: number): Answer =>
    (response) => {
      const write = (at: number): void => {
        if (at >= object.length || response.destroyed) return void response.end();
        response.write(object.subarray(at, at + pieceBytes));
        clock.after(5000, () => write(at + pieceBytes));
      };
      response.writeHead(200, { "content-length": object.length });
      write(0);
    };

  test("a download may take any time while bytes arrive", { tags: "slow" }, async () => {
    const clock = new ManualClock();
    const { store, requests } = await scripted([dripping(clock, 2500)], { clock });
    expect(object.equals(await run(clock, store.get("a", null, signal)))).toBe(true);
    expect(requests).toHaveLength(1);
  });

  test("a server that sends a byte now and then counts as silent", async () => {
    const clock = new ManualClock();
    const { store } = await scripted([dripping(clock, 1)], { clock });
    await expect(run(clock, read(store))).rejects.toThrow("no progress for 15000 ms");
  });

  test.each([null, { position: 1000, length: 150_000 }])("a download of %j continues where each connection broke", async (range) => {
    const breaking: Answer = (response, { headers }) => {
      const [from = 0, last = Infinity] = headers.range?.match(/\d+/g)?.map(Number) ?? [];
      const rest = object.subarray(from, last + 1);
      const contentRange = `bytes ${from}-${from + rest.length - 1}/${object.length}`;
      response.writeHead(headers.range === undefined ? 200 : 206, { "content-length": rest.length, "content-range": contentRange });
      if (rest.length <= 25_000) response.end(rest);
      else response.write(rest.subarray(0, 25_000), () => response.socket?.end());
    };
    const { store, requests } = await scripted([breaking]);
    const { position, length } = range ?? { position: 0, length: object.length };
    expect(object.subarray(position, position + length).equals(await store.get("a", range, signal))).toBe(true);
    expect(requests).toHaveLength(length / 25_000);
  });

  test("an upload that the operating system has taken is not repeated while the server answers pings", { tags: "slow" }, async () => {
    const clock = new ManualClock();
    const late: Answer = (response, request) => void clock.after(isPing(request) ? 600 : 100_000, () => response.end());
    const { store, requests } = await scripted([late], { clock });
    await run(clock, upload(store));
    expect(requests.filter((request) => !isPing(request))).toHaveLength(1);
  });

  test("an upload to a frozen server fails without waiting for its bytes to cross a slow link", { tags: "slow" }, async () => {
    const clock = new ManualClock();
    const { store } = await scripted([silence], { clock });
    await expect(run(clock, upload(store))).rejects.toThrow("no progress for 15000 ms");
    expect(clock.monotonicMs()).toBeLessThan(600_000);
  });

  test("an upload that takes far longer than earlier ones is repeated once, with more patience", { tags: "slow" }, async () => {
    const clock = new ManualClock();
    let delayMs = 0;
    const late: Answer = (response, request) => void clock.after(isPing(request) ? 0 : delayMs, () => response.end());
    const { store, requests } = await scripted([late], { clock });
    await run(clock, upload(store));
    delayMs = 200_000;
    await run(clock, upload(store));
    expect(requests.filter((request) => !isPing(request))).toHaveLength(3);
  });
});

describe("a range", () => {
  test("is cut out if the server ignores it", async () => {
    const chunked: Answer = (response) => {
      for (const digit of "0123456789") response.write(digit);
      response.end();
    };
    for (const given of [answer(200, "0123456789", { "content-length": 10 }), chunked]) {
      const { store } = await scripted([given]);
      expect([await read(store, 2, 3), await read(store, 8, 5), await read(store, 20, 5)]).toEqual(["234", "89", ""]);
    }
  });

  test("must be the requested one", async () => {
    const { store } = await scripted([answer(206, "01", { "content-range": "bytes 0-1/10" })]);
    await expect(read(store, 2, 2)).rejects.toThrow("another range");
  });
});

describe("a listing", () => {
  const page = (names: string[], token?: string): Answer => {
    const more = token === undefined ? "" : `<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`;
    const contents = names.map((name) => `<Contents><Key>shop/${name}</Key><Size>7</Size></Contents>`).join("");
    return answer(200, `<?xml version="1.0"?>\n<ListBucketResult xmlns="x">${more}${contents}</ListBucketResult>\n`);
  };

  test("follows the tokens, and leaves out foreign objects", async () => {
    const { store, requests } = await scripted([page(["a", "b.txt", "c/"], "1+ &amp;&#x3D;"), page([], "2"), page(["d"])]);
    expect((await listed(store)).map(({ key }) => key)).toEqual(["a", "d"]);
    expect(requests[1]!.line).toBe("GET /backups?list-type=2&prefix=shop%2F&continuation-token=1%2B%20%26%3D");
  });

  test.each<[string, Answer]>([
    ["is not a listing", answer(200, "<html>Welcome</html>")],
    ["remove the bucket's name from the endpoint", error(404, "NoSuchKey")],
    ["does not continue a listing", page(["a"], "same")],
    ["larger than the limit", (response) => void response.writeHead(200).write(Buffer.alloc(9 * 1024 * 1024))],
  ])("is never taken for complete: %s", async (message, given) => {
    await expect(listed((await scripted([given])).store)).rejects.toThrow(message);
  });
});

describe("deleting", () => {
  test("sends a batch with its checksum, and reports a key that stays", async () => {
    const denied = answer(200, "<DeleteResult><Error><Key>shop/b</Key><Code>AccessDenied</Code></Error></DeleteResult>");
    const { store, requests } = await scripted([answer(200, '<DeleteResult xmlns="x"/>'), denied]);
    await store.remove(["a", "b"], signal);
    expect(requests).toMatchObject([{ line: "POST /backups?delete=", body: expect.stringContaining("<Key>shop/b</Key>") }]);
    expect(requests[0]!.headers["content-md5"]).toBe(createHash("md5").update(requests[0]!.body).digest("base64"));
    await expect(store.remove(["a", "b"], signal)).rejects.toThrow("s3:DeleteObject");
  });

  test("retries the batch request when it is throttled, instead of deleting key by key", async () => {
    const { store, requests } = await scripted([error(400, "ThrottlingException"), answer(200, '<DeleteResult xmlns="x"/>')]);
    await store.remove(["a", "b"], signal);
    expect(requests.map(({ line }) => line)).toEqual(["POST /backups?delete=", "POST /backups?delete="]);
  });

  test("goes key by key where there are no batches", async () => {
    const { store, requests } = await scripted([error(400, "InvalidArgument"), error(404, "NoSuchKey"), answer(204)]);
    await store.remove(["a", "b"], signal);
    await store.remove(["c", "d"], signal);
    const deletes = ["a", "b", "c", "d"].map((key) => `DELETE /backups/shop/${key}`);
    expect(requests.map(({ line }) => line).sort()).toEqual([...deletes, "POST /backups?delete="]);
  });
});

describe("the credentials of a role", () => {
  const query = "&credentials=chain";

  test("are not loaded unless the URL asks for them", () => {
    const loadChain = (): never => expect.unreachable();
    expect(() => open("s3://backups", { environment: {}, loadChain })).toThrow("add the option credentials=chain");
  });

  test("are asked for at each request, so that they can change", async () => {
    let count = 0;
    const provide = async (): Promise<{ accessKeyId: string; secretAccessKey: string }> => {
      if (++count === 2) throw new Error("busy");
      return { accessKeyId: `role-${count}`, secretAccessKey: "hunter2" };
    };
    const { store, requests } = await scripted([answer(200)], { query, loadChain: () => ({ defaultProvider: () => provide }) });
    await read(store);
    await read(store);
    expect(requests.map(({ headers }) => /role-\d/.exec(headers.authorization!)?.[0])).toEqual(["role-1", "role-3"]);
  });

  test("must come within the deadline", async () => {
    const loadChain = (): { defaultProvider: () => () => Promise<never> } => ({ defaultProvider: () => () => new Promise(() => {}) });
    await expect(read((await scripted([silence], { query, loadChain, times: { credentialsMs: 10 } })).store)).rejects.toThrow(
      "took longer",
    );
  });

  test("need a package", () => {
    const loadChain = (): never => {
      throw Object.assign(new Error("Cannot find module"), { code: "MODULE_NOT_FOUND" });
    };
    expect(() => open("s3://backups?credentials=chain", { loadChain })).toThrow("npm install @aws-sdk/credential-provider-node");
  });
});

test("without TLS an upload is signed with its content, so that the server rejects a damaged one", async () => {
  const { store, requests } = await scripted([answer(200)]);
  const parts = [Buffer.alloc(1_200_000, "a"), Buffer.from("end")];
  await store.put("a", parts, signal);
  expect(requests[0]!.headers["x-amz-content-sha256"]).toBe(createHash("sha256").update(Buffer.concat(parts)).digest("hex"));
});
