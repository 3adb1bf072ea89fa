/**
 * `weir health` exits with 0 only if the broker is serving. In Weir's container image it asks the broker through a local status socket.
 * Elsewhere it requests /readyz over HTTP.
 */
import { hideSecrets } from "../../base/hide-secrets.ts";
import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import { SystemClock } from "../../base/system/system-clock.ts";
import { sendHttp } from "../../base/system/system-web.ts";
import { invalidValue, messageOf, nonRetryable } from "../../base/trouble.ts";
import { findStatusPath, type LocalStatus, readStatuses } from "../../machine/status-socket.ts";
import { warn, writeLine } from "../terminal.ts";

export interface HealthFlags {
  readonly url?: string;
  /** How long to wait for the broker to become ready, in milliseconds. */
  readonly wait?: number;
}

const DEFAULT_URL = "http://127.0.0.1:8080";
const ASK_EVERY_MS = 200;
const HTTP_WITHIN_MS = 10_000;

/** Prints "ok" if the broker is serving. Otherwise rejects with the error code "not-serving". */
export async function runHealth({ url, wait = 0 }: HealthFlags): Promise<void> {
  if (url !== undefined && !/^https?:$/.test(URL.parse(url)?.protocol ?? ""))
    throw invalidValue("--url", hideSecrets(url), `write the address of http.listener, such as ${DEFAULT_URL}`);
  const clock = new SystemClock({ holdsProcess: true });
  const path = url === undefined ? findStatusPath(readProcessEnvironment()) : undefined;
  const endMs = clock.monotonicMs() + wait;
  for (;;) {
    const statuses = path === undefined ? [await askReadiness(url ?? DEFAULT_URL)] : await readStatuses(path, clock);
    const problems = statuses.flatMap((status) => status.problems);
    if (problems.length === 0) {
      for (const warning of statuses.flatMap((status) => status.warnings ?? [])) warn(warning);
      return writeLine(1, "ok");
    }
    if (clock.monotonicMs() >= endMs) throw nonRetryable("not-serving", problems.join("; "), "read the broker's log");
    await clock.sleep(ASK_EVERY_MS);
  }
}

async function askReadiness(base: string): Promise<LocalStatus> {
  const url = `${base.replace(/\/+$/, "").replace(/\/readyz$/, "")}/readyz?topics`;
  const request = { url, method: "GET", headers: {}, body: new Uint8Array(), tls: undefined };
  try {
    const { status, body } = await sendHttp({ ...request, timeoutMs: HTTP_WITHIN_MS, maxAnswerBytes: 1024 ** 2 });
    const lines = Buffer.from(body).toString().trim().split("\n");
    if (status === 200 && lines[0] === "ok")
      return { problems: [], warnings: lines.slice(1).map((line) => line.replace(/^warning: /, "")) };
    if (status === 503 && lines[0] !== "") return { problems: lines };
    return { problems: [`${hideSecrets(base)} does not respond like a broker (status ${status})`] };
  } catch (error) {
    return { problems: [`no broker responds at ${hideSecrets(base)}: ${messageOf(error)}`] };
  }
}
