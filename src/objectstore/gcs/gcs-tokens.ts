/**
 * Gets Google access tokens. The sources are those of Application Default Credentials, in this order:
 *
 * 1. the file that GOOGLE_APPLICATION_CREDENTIALS names
 * 2. the file that `gcloud auth application-default login` writes
 * 3. the metadata server, which has the service account of the machine or pod
 *
 * If a source fails, the next one is not tried, because that would change the broker's identity. The file is read again for each token, so
 * a rotated key needs no restart. An `http:` endpoint is sent tokens only if an environment variable names their source.
 *
 * Errors have no `cause` and quote no part of a file, because both may hold secrets.
 */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../base/clock.ts";
import type { Environment } from "../../base/system/process-environment.ts";
import { isObject, type JsonObject, tryParseJson } from "../../base/text/json.ts";
import { decodeTextFile } from "../../base/text/text-file.ts";
import { messageOf } from "../../base/trouble.ts";
import { isPassingStatus, SourceError } from "../http/credential-source.ts";
import type { S3Access } from "../s3/s3-access.ts";
import { type GcsBucket, isPlainHttp } from "./gcs-bucket.ts";
import { type GoogleToken, isToken, quoteService, sendForToken } from "./token-requests.ts";

export type TokenSource = { readonly kind: "file"; readonly path: string } | { readonly kind: "metadata"; readonly url: string };

/** The metadata server is given as an IP address, so that it needs no DNS. */
const METADATA_HOST = "169.254.169.254";
const TOKEN_PATH = "/computeMetadata/v1/instance/service-accounts/default/token";
const NAME_A_FILE = "Set GOOGLE_APPLICATION_CREDENTIALS to the path of a service account key or of a federation's credential file.";

/** Returns the source of access tokens for the bucket, or undefined if requests are sent without a token. */
export function findTokenSource(bucket: Pick<GcsBucket, "endpoint">, environment: Environment): TokenSource | undefined {
  const { GOOGLE_APPLICATION_CREDENTIALS: named, GCE_METADATA_HOST: host, CLOUDSDK_CONFIG: folder, HOME: home } = environment;
  if (named) return { kind: "file", path: named };
  const isEmulator = isPlainHttp(bucket);
  const gcloud = folder || (home && !isEmulator ? join(home, ".config", "gcloud") : undefined);
  const path = gcloud && join(gcloud, "application_default_credentials.json");
  if (path && existsSync(path)) return { kind: "file", path };
  if (isEmulator && !host) return undefined;
  return { kind: "metadata", url: `http://${(host || METADATA_HOST).replace(/^http:\/\/|\/+$/g, "")}${TOKEN_PATH}` };
}

/**
 * Describes for messages where Google access tokens come from: the metadata server, or a credential file and the identity in it. `file` is
 * the content of the credential file as it was last read.
 */
export function describeTokenSource(source: TokenSource, file: S3Access["googleFile"]): string {
  if (source.kind === "metadata") return "the metadata server, for the service account of this machine or pod";
  const { client_email: email, service_account_impersonation_url: url, audience } = file ?? {};
  const identity = email ?? /([^/]+):generateAccessToken$/.exec(String(url))?.[1] ?? audience;
  return typeof identity === "string" ? `the credential file for ${quoteService(identity)}` : "Google's credential file";
}

/**
 * Makes one attempt to get a token, and rejects with a SourceError. `last` keeps the last credential file that worked, in case the file is
 * deleted or half written.
 */
export async function askToken(source: TokenSource, clock: Clock, last: Pick<S3Access, "googleFile"> = {}): Promise<GoogleToken> {
  if (source.kind === "metadata") return askMetadataServer(source.url);
  const file = await readCredentialFile(source.path).catch((error: unknown) => last.googleFile ?? Promise.reject(error));
  const { askWithFile } = await import("./gcs-auth-library.ts");
  const token = await askWithFile(file, source.path, clock);
  last.googleFile = file;
  return token;
}

async function readCredentialFile(path: string): Promise<JsonObject> {
  if (/[{\n]|^[\w+/=]{200,}$/.test(path))
    throw new SourceError("missing", "GOOGLE_APPLICATION_CREDENTIALS holds a key instead of a path", NAME_A_FILE);
  const bytes = await readFile(path).catch((error: NodeJS.ErrnoException) => {
    throw new SourceError(
      "missing",
      `${path} cannot be read (${error.code})`,
      `${NAME_A_FILE} The broker's user must be allowed to read it.`,
    );
  });
  const remedy = `${NAME_A_FILE} P12 keys are not supported.`;
  const file = tryParseJson(decodeTextFile(bytes, (problem) => new SourceError("missing", `${path} ${problem}`, remedy)));
  if (!isObject(file)) throw new SourceError("missing", `${path} is not a JSON object`, remedy);
  return file;
}

/**
 * Gets an access token from Google Cloud's instance metadata server. Google's library is not used for that, because it retries and has no
 * deadline.
 */
async function askMetadataServer(url: string): Promise<GoogleToken> {
  const server = `the metadata server at ${URL.parse(url)?.host ?? "GCE_METADATA_HOST"}`;
  const { status, text } = await sendForToken(url, "GET", { "Metadata-Flavor": "Google" }).catch((error: unknown) => {
    const remedy = `Outside Google Cloud: ${NAME_A_FILE} On Google Cloud, no proxy or network policy may block the metadata server.`;
    throw new SourceError(
      "unreachable",
      `no credential file is set, and ${server} did not respond: ${quoteService(messageOf(error))}`,
      remedy,
    );
  });
  const answer = tryParseJson(text);
  const { access_token: token, expires_in: seconds } = isObject(answer) ? answer : ({} as JsonObject);
  if (status === 200 && isToken(token) && typeof seconds === "number" && seconds > 0) return { token, lifetimeMs: 1_000 * seconds };
  const message = `${server} gave no token: ${status === 200 ? "its response has none" : `status ${status} ${quoteService(text)}`}`;
  if (isPassingStatus(status)) throw new SourceError("unavailable", message);
  const remedy = `Attach a service account to the machine. On GKE, turn on Workload Identity Federation for the node pool. Elsewhere: ${NAME_A_FILE}`;
  throw new SourceError(status === 401 || status === 403 ? "denied" : "missing", message, remedy);
}
