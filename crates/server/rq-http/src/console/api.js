// Sends requests to the node. URLs are relative to the console's, so that it also works under a path prefix.

/** The permission that each path needs, as the users file names it. */
const PERMISSIONS = [
  ["console/foreign-keys", "query"],
  ["db/query", "query"],
  ["db/request", "query and execute"],
  ["db/execute", "execute, or a grant to write"],
  ["v3/pipeline", "query, and execute to write"],
  ["db/running", "query and status, and leader-ops to cancel"],
  ["db/statements", "query and status, and leader-ops to reset"],
  ["db/transactions", "query and status, and leader-ops to abort"],
  ["db/changes", "query"],
  ["db/history", "backup, or query and execute for your own writes"],
  ["db/backup", "backup"],
  ["db/load", "load"],
  ["status", "status"],
  ["nodes", "status"],
  ["recorder", "status"],
  ["leader", "leader-ops"],
  ["remove", "remove"],
  ["promote", "promote or remove"],
  ["demote", "demote or remove"],
  ["snapshot", "snapshot"],
];

/** A failed request. Its message is shown to the user. */
export class Failure extends Error {
  /**
   * @param {string} message
   * @param {number} [status] the HTTP status; 0 if there was no response
   */
  constructor(message, status = 0) {
    super(message);
    this.status = status;
  }

  /** Whether the request may have reached the node, but its response did not arrive. */
  get isLost() {
    return [0, 502, 504].includes(this.status);
  }
}

/**
 * Headers of every request. With the first, a 401 response does not make the browser prompt for a password again. The
 * second shows that a request comes from the node's own origin, even if a proxy has replaced `Host`.
 * @type {Record<string, string>}
 */
export const HEADERS = { "X-Requested-With": "rq-console", "X-Rq-Console": "1" };

/**
 * Sends a request, and returns the response if it is successful.
 * @param {string} path without a leading slash
 * @param {RequestInit & {headers?: Record<string, string>}} [options]
 */
export async function call(path, options = {}) {
  let response;
  try {
    response = await fetch(`../${path}`, { ...options, headers: { ...HEADERS, ...options.headers } });
  } catch {
    throw new Failure(options.signal?.reason?.name === "AbortError" ? "Stopped." : "The node is unreachable.");
  }
  if (response.ok) return response;
  throw new Failure(explain(path, response.status, await response.text()), response.status);
}

/**
 * Describes an error response in one sentence.
 * @param {string} path
 * @param {number} status
 * @param {string} body
 */
export function explain(path, status, body) {
  if (status === 401) {
    const endpoint = path.replace(/^relay\/[^/]+\//, "");
    const needed = PERMISSIONS.find(([start]) => endpoint.startsWith(start))?.[1];
    return `Permission denied. This needs the permission ${needed ?? "of an operator"}.`;
  }
  let text = body.trim();
  try {
    text = JSON.parse(text).error ?? text;
  } catch {
    // Most errors are plain text.
  }
  // An HTML error page comes from a proxy, and is not worth showing.
  if (text === "" || text.startsWith("<")) return `The request failed without a reason (status ${status}).`;
  return `The request failed: ${text}`;
}

/**
 * Fetches a JSON status document. Its numbers are small enough for JavaScript.
 * @param {string} path
 * @param {{signal?: AbortSignal}} [options]
 */
export async function read(path, options) {
  return (await call(path, options)).json();
}
