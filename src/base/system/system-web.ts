/** AskWeb on the runtime's `fetch`, which reads files too. */
import { hideSecrets } from "../hide-secrets.ts";
import { toFetchOptions } from "../tls-options.ts";
import { type AskWeb, WEB_TIMEOUT_MS } from "../web.ts";

export const askWeb: AskWeb = async ({ url, form, headers = {}, ca }) => {
  const answer = await fetch(url, {
    // A redirect could lead from https to http.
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

/** Some errors of the runtime repeat the URL, with the secrets among its parameters. */
function rethrowWithoutSecrets(error: unknown): never {
  if (error instanceof Error) Object.defineProperty(error, "message", { value: error.message.replace(/https?:\/\/[^\s"]+/g, hideSecrets) });
  throw error;
}
