// A deadline for silence. A request may take any time while bytes flow, but a server that is frozen must not hold it forever.

/** Makes the errors with which a request fails. */
interface Failures {
  silent(): Error;
  broken(): Error;
}

/** Like `fetch`, but the request and the stream of the response's body fail once the server has been silent for `silenceMs`. */
export async function fetchUnlessSilent(path: string, options: RequestInit, silenceMs: number, failures: Failures): Promise<Response> {
  const deadline = new AbortController();
  const signal = AbortSignal.any([deadline.signal, ...(options.signal ? [options.signal] : [])]);
  let timer: ReturnType<typeof setTimeout> | undefined;
  const restartTimer = (): void => {
    clearTimeout(timer);
    timer = setTimeout(() => deadline.abort(failures.silent()), silenceMs);
  };
  // The timer runs only while the page waits, so a reader that pauses is not taken for a silent server.
  const waitFor = async <T>(step: Promise<T>): Promise<T> => {
    restartTimer();
    try {
      return await step;
    } catch (cause) {
      signal.throwIfAborted();
      // A network error is a TypeError, which each browser words differently.
      throw cause instanceof TypeError ? failures.broken() : cause;
    } finally {
      clearTimeout(timer);
    }
  };
  const { body } = options;
  const response = await waitFor(
    body instanceof Blob ? upload(path, options, body, signal, restartTimer) : fetch(path, { ...options, signal }),
  );
  if (response.body === null || response.status === NO_CONTENT) return response;
  const reader = response.body.getReader();
  const pull = async (stream: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    const part = await waitFor(reader.read());
    if (part.done) stream.close();
    else stream.enqueue(part.value);
  };
  return new Response(new ReadableStream({ pull, cancel: (reason) => reader.cancel(reason) }), response);
}

/** A response with this status cannot be given a body, not even an empty one. */
const NO_CONTENT = 204;

/** Sends a file with XMLHttpRequest, because `fetch` does not tell whether an upload makes progress. */
function upload(path: string, options: RequestInit, file: Blob, signal: AbortSignal, progressed: () => void): Promise<Response> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const sending = new XMLHttpRequest();
    sending.open(options.method ?? "POST", path);
    new Headers(options.headers).forEach((value, name) => sending.setRequestHeader(name, value));
    sending.upload.addEventListener("progress", progressed);
    sending.addEventListener("progress", progressed);
    sending.addEventListener("loadend", () => {
      if (sending.status === 0) reject(new TypeError("The upload has failed"));
      else resolve(new Response(sending.responseText || null, { status: sending.status }));
    });
    signal.addEventListener("abort", () => sending.abort());
    sending.send(file);
  });
}
