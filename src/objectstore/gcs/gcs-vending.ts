/**
 * Issues access tokens that can only read one folder of a bucket. Google's STS derives them from the broker's own token with a Credential
 * Access Boundary. Such a token allows only what both the broker's roles and the boundary allow, and expires with the broker's token. For
 * an emulator, the STS request goes to the emulator's endpoint.
 */
import type { Clock } from "../../base/clock.ts";
import type { Environment } from "../../base/system/process-environment.ts";
import { isObject, type JsonObject, tryParseJson } from "../../base/text/json.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { SourceError } from "../http/credential-source.ts";
import type { VendedCredentials, VendRequest } from "../kinds/store-kind.ts";
import type { S3Access } from "../s3/s3-access.ts";
import { getGeneralRemedy } from "../troubles.ts";
import { type GcsBucket, isPlainHttp } from "./gcs-bucket.ts";
import { askToken, findTokenSource } from "./gcs-tokens.ts";
import { isToken, quoteService, sendForToken } from "./token-requests.ts";

interface VendingParts {
  readonly clock: Clock;
  readonly environment: Environment;
  readonly s3Access?: S3Access | undefined;
}

const STS_ENDPOINT = "https://sts.googleapis.com";
const ACCESS_TOKEN = "urn:ietf:params:oauth:token-type:access_token";
const REMEDY =
  "Turn on uniform bucket-level access, and give the machine the access scope cloud-platform. Or leave table.credentials.role empty.";

export async function vendGcsCredentials(named: GcsBucket, { role, folder }: VendRequest, parts: VendingParts): Promise<VendedCredentials> {
  const { clock, environment, s3Access } = parts;
  try {
    const source = findTokenSource(named, environment);
    if (source === undefined) throw new Error("the broker has no token of its own");
    const askedMs = clock.wallMs();
    const own = await askToken(source, clock, s3Access);
    const form = new URLSearchParams({
      grant_type: "urn:ietf:params:oauth:grant-type:token-exchange",
      subject_token_type: ACCESS_TOKEN,
      requested_token_type: ACCESS_TOKEN,
      subject_token: own.token,
      options: printBoundary(named.bucket, named.prefix === "" ? folder : `${named.prefix}/${folder}`, role),
    });
    const url = `${isPlainHttp(named) ? named.endpoint : STS_ENDPOINT}/v1/token`;
    const { status, text } = await sendForToken(url, "POST", { "content-type": "application/x-www-form-urlencoded" }, String(form));
    if (status !== 200) throw new Error(`status ${status} ${text.replaceAll(own.token, "[hidden]")}`);
    const answer = tryParseJson(text);
    const { access_token: token, expires_in: seconds } = isObject(answer) ? answer : ({} as JsonObject);
    if (!isToken(token)) throw new Error("the response has no token");
    // Google's Security Token Service (STS) returns `expires_in` only for the tokens of service accounts. Without it, the restricted token
    // is taken to expire with the broker's own token, from which it is derived.
    const lifetimeMs = Math.floor(Math.min(own.lifetimeMs, Number(seconds) > 0 ? 1_000 * Number(seconds) : own.lifetimeMs));
    return { access: { "gcs.oauth2.token": token, "gcs.oauth2.token-expires-at": String(Math.floor(askedMs) + lifetimeMs) }, lifetimeMs };
  } catch (error) {
    throw new Trouble({
      code: "table-credentials-unavailable",
      message: `Google's STS gave no downscoped token for ${role}: ${quoteService(messageOf(error))}`,
      remedy: error instanceof SourceError ? (error.remedy ?? getGeneralRemedy(error.code)) : REMEDY,
      retryable: true,
    });
  }
}

/** Returns the Credential Access Boundary as JSON. Its condition is a CEL expression, and CEL escapes strings in the same way as JSON. */
function printBoundary(bucket: string, folder: string, role: string): string {
  const resource = `projects/_/buckets/${bucket}`;
  const reads = `resource.name.startsWith(${JSON.stringify(`${resource}/objects/${folder}/`)})`;
  const lists = `api.getAttribute("storage.googleapis.com/objectListPrefix", "").startsWith(${JSON.stringify(`${folder}/`)})`;
  const rule = {
    availableResource: `//storage.googleapis.com/${resource}`,
    availablePermissions: [`inRole:${role}`],
    availabilityCondition: { expression: `${reads} || ${lists}` },
  };
  return JSON.stringify({ accessBoundary: { accessBoundaryRules: [rule] } });
}
