import { messageOf, ObjectStoreError } from "@ottla/runtime";
import type { Credentials } from "./credentials.ts";
import type { HttpResponse } from "./exchange.ts";
import type { HttpProxy } from "./proxy-choice.ts";
import { textOf } from "./xml.ts";

const MAX_QUOTED_CHARACTERS = 300;
/** Errors that pass, although they may come with the status 200, 400, 403 or 409. S3 relays those of KMS with or without "KMS." in front. */
const TRANSIENT_CODES = [
  // Throttling, of which AWS has more than ten spellings.
  /Throttl|^SlowDown|^TooManyRequests|^(Request|Bandwidth)?LimitExceeded(Exception)?$|^ProvisionedThroughputExceededException$/,
  // A fault in the server.
  /^(InternalError|ServiceUnavailable|KMSInternalException|DependencyTimeoutException|KeyUnavailableException)$/,
  // Another request was in the way.
  /^(OperationAborted|ConditionalRequestConflict|PriorRequestNotComplete|TransactionInProgressException)$/,
  // The request was delayed or damaged on its way.
  /^(RequestTimeout(Exception)?|IncompleteBody|BadDigest|XAmzContentSHA256Mismatch)$/,
];
const UNTRUSTED_CERTIFICATE = /CERT|UNABLE_TO_VERIFY/;
const TOKEN_FIX = "renew AWS_SESSION_TOKEN, or add the option credentials=chain to the URL, which renews the credentials of a role";
const FIXES: ReadonlyMap<string, string> = new Map([
  ["InvalidAccessKeyId", "check AWS_ACCESS_KEY_ID, and that the endpoint is the one that issued it"],
  ["SignatureDoesNotMatch", "check AWS_SECRET_ACCESS_KEY, and that no proxy changes the request"],
  ["ExpiredToken", TOKEN_FIX],
  ["InvalidToken", TOKEN_FIX],
  ["InvalidObjectState", "restore the archived object, and remove the bucket's rule that archives objects"],
  [
    "AccessDenied",
    "allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject, and check whether the bucket demands the option sse",
  ],
]);

interface Context {
  readonly bucket: string;
  readonly region: string;
  readonly credentials: Credentials;
  readonly wallMs: number;
  /** The proxy that has seen the request in plain text, and so may have written the response. */
  readonly proxy: HttpProxy | null;
}

/** Explains a response that reports an error. The message continues a sentence such as "Cannot read …: ". */
export function responseFailure({ status, headers, body }: HttpResponse, context: Context): ObjectStoreError {
  const xml = body.toString();
  const code = textOf(xml, "Code") ?? "";
  const said = quoted([`HTTP ${status}`, code, textOf(xml, "Message")].filter(Boolean).join(" "), context.credentials);
  const refused = (fix: string, options?: { isStoreGone: boolean }): ObjectStoreError =>
    new ObjectStoreError("refused", `${said}; ${fix}`, options);

  if (context.proxy !== null && code === "" && status >= 400) return proxyRefusal(context.proxy, status, said);
  if (code === "NoSuchKey") return new ObjectStoreError("missing", "there is no such object");
  if (code === "NoSuchBucket")
    return refused(`create the bucket "${context.bucket}", or correct its name or the endpoint`, { isStoreGone: true });
  if (isTransientStatus(status) || TRANSIENT_CODES.some((pattern) => pattern.test(code.replace(/^KMS\./, ""))))
    return new ObjectStoreError("unavailable", said);
  const region = String(headers["x-amz-bucket-region"] ?? textOf(xml, "Region") ?? context.region);
  if (region !== context.region && status <= 400)
    return refused(`the bucket is not in ${context.region}; add the option region=${quoted(region, context.credentials)} to the URL`);
  if (status >= 300 && status < 400) return refused("Ottla follows no redirects; check the options region and endpoint of the URL");
  if (code === "RequestTimeTooSkewed") {
    const aheadSeconds = Math.round((context.wallMs - Date.parse(headers.date ?? "")) / 1000);
    const amount = Number.isNaN(aheadSeconds) ? "" : `, which is ${Math.abs(aheadSeconds)} s ${aheadSeconds > 0 ? "ahead" : "behind"}`;
    return refused(`set the clock of this machine${amount}`);
  }
  return refused(
    FIXES.get(code) ?? (code === "" ? "check the credentials, and that the endpoint is an S3 server" : "check the options of the URL"),
  );
}

/** Explains why a proxy has not opened a tunnel. The text of its response is left out, because it may repeat the credentials.
 * @param outcome the status of the response, or why there was none */
export function tunnelFailure(proxy: HttpProxy, server: string, outcome: number | Error): ObjectStoreError {
  const what = `the proxy ${proxy.url.origin} opened no tunnel to ${server}`;
  if (typeof outcome === "number") return proxyRefusal(proxy, outcome, `${what}: HTTP ${outcome}`);
  return proxyConnectionFailure(proxy, what, outcome);
}

function proxyRefusal(proxy: HttpProxy, status: number, said: string): ObjectStoreError {
  const fix =
    status === 407
      ? `check the user and the password in ${proxy.variable}; Ottla sends them with Basic authentication`
      : "check that the proxy may and can reach the server, or add the server's host to NO_PROXY";
  return new ObjectStoreError(isTransientStatus(status) ? "unavailable" : "refused", `${said}; ${fix}`);
}

/** Explains why a proxy gave no response. */
export function proxyConnectionFailure(proxy: HttpProxy, what: string, error: unknown): ObjectStoreError {
  if (error instanceof ObjectStoreError) return error;
  const isUntrusted = UNTRUSTED_CERTIFICATE.test(codeOf(error));
  const fix = isUntrusted
    ? `check the host in ${proxy.variable}, and if the proxy has a private CA, name its file in AWS_CA_BUNDLE`
    : `check ${proxy.variable}, or add the server's host to NO_PROXY`;
  return new ObjectStoreError(isUntrusted ? "refused" : "unavailable", `${what}: ${messageOf(error).trim()}; ${fix}`);
}

function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : "";
}

function isTransientStatus(status: number): boolean {
  return (status >= 500 && status !== 501) || status === 429 || status === 408;
}

/** Explains why a request got no response. */
export function connectionFailure(error: unknown, origin: string): ObjectStoreError {
  if (error instanceof ObjectStoreError) return error;
  const code = codeOf(error);
  const failure = (kind: ObjectStoreError["kind"], fix: string): ObjectStoreError =>
    new ObjectStoreError(kind, `${origin}: ${messageOf(error).trim()}; ${fix}`);
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID")
    return failure("refused", "check the endpoint, or add the option path-style=true to the URL");
  if (UNTRUSTED_CERTIFICATE.test(code)) return failure("refused", "if the server has a private CA, name its file in AWS_CA_BUNDLE");
  if (code === "EPROTO" || code.startsWith("ERR_SSL")) return failure("unavailable", "check whether the endpoint is http:// or https://");
  return failure("unavailable", "check the endpoint, and that this machine can reach it");
}

/** Servers repeat parts of a request in their errors. */
function quoted(text: string, { accessKeyId, secretAccessKey, sessionToken }: Credentials): string {
  let shown = text;
  for (const secret of [sessionToken, secretAccessKey, accessKeyId]) if (secret) shown = shown.replaceAll(secret, "[hidden]");
  return shown
    .replace(/[^ -~]+/g, " ")
    .slice(0, MAX_QUOTED_CHARACTERS)
    .replace(/\.$/, "");
}
