// Requests to the gateway. Paths are relative to the page.
import { encodeBody, parse } from "./json";
import { mustSignIn, token } from "./session";

/** How long a request may take, and a stream may be silent, in ms. Heartbeats come every 15 s. */
const timeouts = { read: 12_000, change: 30_000, download: 120_000, silence: 40_000 };

/** A Problem is a failed request. Its status is 0 if no answer came. */
export class Problem extends Error {
  constructor(
    message: string,
    readonly status = 0,
    readonly outcome = "unknown",
    readonly retryAfterMs = 0,
  ) {
    super(message);
  }

  static from(error: unknown): Problem {
    return error instanceof Problem ? error : new Problem("The gateway does not respond.");
  }

  /** Whether the same request is likely to succeed later. */
  get temporary(): boolean {
    return this.status === 0 || this.status === 429 || this.status >= 500;
  }
}

/**
 * Moves IDs and names that contain slashes from the path to the query parameter "segment". A proxy
 * that removes a prefix may decode %2F, and the gateway would then find no route.
 */
function moveSlashesToQuery(target: string): string {
  const [path, ...query] = target.split("?");
  if (!path.includes("%2F")) return target;

  const segments = path.split("/").map((segment) => {
    if (segment !== "-" && !segment.includes("%2F")) return segment;
    query.push(`segment=${segment}`);
    return "-";
  });
  return `${segments.join("/")}?${query.join("&")}`;
}

async function send(path: string, init: RequestInit, bearer = token.value): Promise<Response> {
  // The browser would resolve such a segment, and send the request to another route.
  if (
    path
      .split("?")[0]
      .split("/")
      .some((segment) => segment === "." || segment === "..")
  ) {
    throw new Problem('The console cannot address a name that is "." or "..".', 400, "never ran");
  }

  const headers = new Headers(init.headers);
  if (bearer) headers.set("Authorization", `Bearer ${String.fromCharCode(...new TextEncoder().encode(bearer))}`);

  const response = await fetch(moveSlashesToQuery(path), { ...init, headers });
  if (response.ok) return response;
  if (response.status === 401 && bearer === token.value) mustSignIn.set(true);

  const body = await response.json().catch(() => ({})); // a proxy may answer with anything
  const retryAfterMs = 1000 * (Number(response.headers.get("Retry-After")) || 0);
  throw new Problem(
    body.detail ?? `The gateway responded with status ${response.status}.`,
    response.status,
    body.outcome,
    retryAfterMs,
  );
}

export async function get<T>(path: string, cancel?: AbortSignal, bearer?: string): Promise<T> {
  const timeout = AbortSignal.timeout(timeouts.read);
  const response = await send(path, { signal: cancel ? AbortSignal.any([cancel, timeout]) : timeout }, bearer);
  return parse(await response.text());
}

/** Saves a response as a file, byte for byte. A link could not send the token. */
export async function download(path: string, name: string) {
  const response = await send(path, { signal: AbortSignal.timeout(timeouts.download) });
  const href = URL.createObjectURL(await response.blob());
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), timeouts.download);
}

export async function post<T>(path: string, body: object): Promise<T> {
  const response = await send(path, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: encodeBody(body),
    signal: AbortSignal.timeout(timeouts.change),
  });
  return parse(await response.text());
}

/**
 * Yields the event "open", and then the gateway's server-sent events. The browser's EventSource
 * cannot be used: it sends no token, and hides why a request was refused. With a body, the
 * request is a POST.
 */
export async function* events<T>(
  path: string,
  cancel: AbortSignal,
  body?: object,
): AsyncGenerator<{ name: string; data?: T }> {
  const stop = new AbortController();
  let watchdog = setTimeout(() => stop.abort(), timeouts.silence);

  try {
    const response = await send(path, {
      ...(body && { method: "POST", body: encodeBody(body) }),
      headers: { Accept: "text/event-stream", ...(body && { "Content-Type": "application/json" }) },
      signal: AbortSignal.any([cancel, stop.signal]),
    });
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
    yield { name: "open" };

    let incomplete = "";
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      clearTimeout(watchdog);
      watchdog = setTimeout(() => stop.abort(), timeouts.silence);

      const blocks = (incomplete + chunk.value).split("\n\n");
      incomplete = blocks.pop()!;
      for (const block of blocks) {
        const [, name, data] = /^event: (\S+)\ndata: ([^\n]*)/m.exec(block) ?? [];
        if (name === "error") {
          const { detail, status } = JSON.parse(data);
          throw new Problem(detail, status);
        }
        if (name) yield { name, data: parse<T>(data) };
      }
    }
  } finally {
    clearTimeout(watchdog);
    stop.abort();
  }
}
