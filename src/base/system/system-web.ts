/** Sends HTTP requests with the runtime's `fetch`, which also reads `file:` URLs. */
import { hideSecrets } from "../hide-secrets.ts";
import { toClientOptions, toFetchOptions } from "../tls-options.ts";
import { type AskWeb, describeLongAnswer, type SendHttp, WEB_TIMEOUT_MS } from "../web.ts";
import { FETCH_POOLS } from "./fetch-pools.ts";

export const askWeb: AskWeb = async ({ url, form, headers = {}, ca }) => {
  const answer = await fetch(url, {
    // Redirects are not followed, because one could lead from https to http.
    redirect: "manual",
    signal: AbortSignal.timeout(WEB_TIMEOUT_MS),
    headers: { Accept: "application/json", ...headers },
    ...(form === undefined ? {} : { method: "POST", body: new URLSearchParams(form) }),
    ...toFetchOptions(ca),
  }).catch(rethrowWithoutSecrets);
  const text = await answer.text();
  if (answer.status === 200) return text;
  throw new Error(`status ${answer.status}${text === "" ? "" : `: ${text.slice(0, 200)}`}`);
};

export const sendHttp: SendHttp = async ({ url, method, headers, body, tls, timeoutMs, maxAnswerBytes }) => {
  const { serverName: _, ...options } = tls === undefined ? {} : toClientOptions("", tls);
  const anyName = tls?.verify === "chain" ? { checkServerIdentity: () => undefined } : {};
  const init: BunFetchRequestInit = {
    method,
    headers,
    body: body.length === 0 ? null : body,
    redirect: "manual",
    signal: AbortSignal.timeout(timeoutMs),
    ...toFetchOptions(undefined),
    tls: { ...options, ...anyName, rejectUnauthorized: tls?.verify !== "nothing" },
  };
  const answer = await FETCH_POOLS.use(url, (session) => fetch(url, { ...init, session })).catch(rethrowWithoutSecrets);
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const chunk of answer.body ?? []) {
    sizeBytes += chunk.length;
    if (sizeBytes > maxAnswerBytes) throw new Error(describeLongAnswer(maxAnswerBytes));
    chunks.push(chunk);
  }
  return { status: answer.status, body: Buffer.concat(chunks) };
};

/**
 * Rethrows an error of `fetch` with the secrets in its message hidden. Some of those errors quote the whole URL, including credentials in
 * its query string.
 */
function rethrowWithoutSecrets(error: unknown): never {
  if (error instanceof Error) Object.defineProperty(error, "message", { value: error.message.replace(/https?:\/\/[^\s"]+/g, hideSecrets) });
  throw error;
}
