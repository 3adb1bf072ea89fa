/**
 * Credentials for OSS, by the variables that Alibaba's SDKs read. The first source that has a variable set is the only one that is used.
 *
 * | Source                 | Variables, after ALIBABA_CLOUD_                                                     |
 * |------------------------|-------------------------------------------------------------------------------------|
 * | an AccessKey           | ACCESS_KEY_ID, ACCESS_KEY_SECRET, SECURITY_TOKEN; or OSS_ACCESS_KEY_ID and the like |
 * | the pod's role (RRSA)  | OIDC_TOKEN_FILE, OIDC_PROVIDER_ARN, ROLE_ARN                                        |
 * | the machine's RAM role | ECS_METADATA, which is the role's name                                              |
 *
 * `@alicloud/credentials` is not used. It cannot be pointed at another metadata address, so no test could run it.
 */
import { readFile } from "node:fs/promises";
import type { Clock } from "../../base/clock.ts";
import type { Environment } from "../../base/system/process-environment.ts";
import { isObject, type JsonObject, tryParseJson } from "../../base/text/json.ts";
import { isPassingStatus, SourceError } from "../http/credential-source.ts";
import { readText } from "../http/exchange.ts";
import type { Expiring } from "../http/renewed-credentials.ts";
import { encodeUrlPart, type HttpRequest, sendRequest } from "../http/send-request.ts";
import { describeError } from "../troubles.ts";
import type { OssBucket } from "./oss-bucket.ts";

export interface OssKeys extends Expiring {
  readonly accessKeyId: string;
  readonly accessKeySecret: string;
  readonly securityToken?: string | undefined;
}

export interface CredentialSources {
  readonly environment: Environment;
  /** The URL of ECS's metadata service. */
  readonly metadataUrl: string;
  readonly clock: Pick<Clock, "wallMs">;
}

export const ECS_METADATA_URL = "http://100.100.100.200";

const KEY_VARIABLES = [
  ["ALIBABA_CLOUD_ACCESS_KEY_ID", "ALIBABA_CLOUD_ACCESS_KEY_SECRET", "ALIBABA_CLOUD_SECURITY_TOKEN"],
  ["OSS_ACCESS_KEY_ID", "OSS_ACCESS_KEY_SECRET", "OSS_SESSION_TOKEN"],
] as const;
const TRUST_REMEDY = "Check that the RAM role trusts this OIDC provider, namespace and service account.";
const TIMEOUT_MS = 8_000;
const SESSION_SECONDS = 3_600;

/**
 * Returns whether a credential is valid in an HTTP header. Credentials are checked before they are used, because the runtime's error for an
 * invalid header would quote the secret.
 */
export const isKeyText = (value: unknown): value is string => typeof value === "string" && /^[!-~]+$/.test(value);

/**
 * Gets credentials from the first configured source. Rejects with a SourceError if a service fails, and otherwise with an Error.
 * Neither contains a secret.
 */
export async function askOssKeys(place: OssBucket, sources: CredentialSources): Promise<OssKeys> {
  const read = (name: string): string | undefined => sources.environment[name]?.trim() || undefined;
  for (const names of KEY_VARIABLES) {
    const [accessKeyId, accessKeySecret, securityToken] = names.map(read);
    if (accessKeyId === undefined && accessKeySecret === undefined) continue;
    if (isKeyText(accessKeyId) && isKeyText(accessKeySecret) && isKeyText(securityToken ?? "none")) {
      return { accessKeyId, accessKeySecret, securityToken };
    }
    throw new Error(`${names[0]} and ${names[1]} must both be set, in ASCII and without spaces`);
  }
  const readOwn = (name: string) => read(`ALIBABA_CLOUD_${name}`);
  if (["OIDC_TOKEN_FILE", "OIDC_PROVIDER_ARN", "ROLE_ARN"].some(readOwn)) return assumePodRole(place, readOwn, sources.clock);
  const role = readOwn("ECS_METADATA");
  if (role === undefined) throw new Error("no variable names an AccessKey or a RAM role");
  return readMachineRole(role, sources.metadataUrl);
}

/** Describes for messages where the OSS credentials come from, and which AccessKey or RAM role they belong to. */
export function describeOssSource(environment: Environment): string {
  const read = (name: string): string | undefined => environment[name]?.trim() || undefined;
  const [variable] = KEY_VARIABLES.find(([id]) => read(id) !== undefined) ?? [];
  if (variable !== undefined) return `${variable}, with the AccessKey ...${read(variable)?.slice(-4)}`;
  const role = read("ALIBABA_CLOUD_ROLE_ARN");
  return role === undefined ? `the metadata service, for the RAM role ${read("ALIBABA_CLOUD_ECS_METADATA")}` : `STS, for the role ${role}`;
}

type ReadVariable = (name: string) => string | undefined;

/** Exchanges the pod's OIDC token for credentials at STS. The token file is read each time, because Kubernetes replaces it. */
async function assumePodRole(place: OssBucket, read: ReadVariable, clock: CredentialSources["clock"]): Promise<OssKeys> {
  const need = (name: string): string => {
    const value = read(name);
    if (value === undefined) throw new Error(`RRSA also needs ALIBABA_CLOUD_${name}`);
    return value;
  };
  const names = {
    RoleArn: need("ROLE_ARN"),
    OIDCProviderArn: need("OIDC_PROVIDER_ARN"),
    RoleSessionName: read("ROLE_SESSION_NAME") ?? "weir",
  };
  const token = (await readFile(need("OIDC_TOKEN_FILE"), "utf8")).trim();
  if (token === "") throw new Error("the file in ALIBABA_CLOUD_OIDC_TOKEN_FILE is empty");
  const form = new URLSearchParams({ ...names, OIDCToken: token, DurationSeconds: String(SESSION_SECONDS) });
  const time = new Date(clock.wallMs()).toISOString().replace(/\.\d+/, "");
  const url = `${findStsUrl(place, read)}/?Action=AssumeRoleWithOIDC&Format=JSON&Version=2015-04-01&Timestamp=${encodeUrlPart(time)}`;
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const { status, text } = await ask("STS", { method: "POST", url, headers }, form.toString());
  const answer = parseObject(text);
  if (status === 200) return toKeys("STS", isObject(answer.Credentials) ? answer.Credentials : {});
  const said = `STS has returned ${status} ${answer.Code ?? ""}: ${answer.Message ?? ""}`.replaceAll(token, "[hidden]").slice(0, 400);
  throw String(answer.Code).startsWith("Throttling") ? new SourceError("unavailable", said) : new SourceError("denied", said, TRUST_REMEDY);
}

/** Returns the URL of Alibaba's STS. Throws if the pod's token would cross the network without TLS. */
export function findStsUrl({ region, endpoint }: OssBucket, read: ReadVariable): string {
  const isInVpc = (read("VPC_ENDPOINT_ENABLED") ?? String(endpoint.endsWith("-internal.aliyuncs.com"))) === "true";
  const named = read("STS_ENDPOINT") ?? `${isInVpc ? "sts-vpc" : "sts"}.${read("STS_REGION") ?? region}.aliyuncs.com`;
  const url = URL.parse(named.includes("://") ? named : `https://${named}`);
  if (url?.protocol === "https:" || (url?.protocol === "http:" && url.hostname === "127.0.0.1")) return url.origin;
  throw new Error("ALIBABA_CLOUD_STS_ENDPOINT must be a host or an https: URL");
}

/**
 * Reads the credentials of the machine's RAM role (Alibaba Cloud's counterpart of an IAM role) from the instance metadata service. It
 * always gets a session token first, which Alibaba calls security hardening mode.
 */
async function readMachineRole(role: string, metadataUrl: string): Promise<OssKeys> {
  const who = "the metadata service";
  const get = async (method: string, path: string, headers: HttpRequest["headers"]): Promise<string> => {
    const { status, text } = await ask(who, { method, url: metadataUrl + path, headers });
    if (status === 200) return text.trim();
    throw new Error(`${who} has responded to ${path} with ${status}${status === 404 ? ". Is this RAM role attached to the instance" : ""}`);
  };
  const token = await get("PUT", "/latest/api/token", { "x-aliyun-ecs-metadata-token-ttl-seconds": "60" });
  if (!isKeyText(token)) throw new Error(`${who} has given no token`);
  const path = `/latest/meta-data/ram/security-credentials/${encodeUrlPart(role)}`;
  return toKeys(who, parseObject(await get("GET", path, { "x-aliyun-ecs-metadata-token": token })));
}

/**
 * Sends one request to STS or to the metadata service. An `http:` request bypasses the proxy, which would otherwise reach the metadata
 * service of the proxy's own machine.
 */
async function ask(who: string, request: HttpRequest, form?: string): Promise<{ status: number; text: string }> {
  const failed = `${who} at ${new URL(request.url).host} has given no credentials`;
  try {
    const { status, body } = await sendRequest(request, form, AbortSignal.timeout(TIMEOUT_MS), {
      avoidsProxy: request.url.startsWith("http:"),
    });
    const text = await readText(body);
    if (isPassingStatus(status)) throw new SourceError("unavailable", `${failed}: status ${status}`);
    return { status, text };
  } catch (error) {
    if (error instanceof SourceError) throw error;
    const isLate = error instanceof Error && error.name === "TimeoutError";
    throw new SourceError(isLate ? "timeout" : "unreachable", `${failed}: ${describeError(error).replace(/\?\S+/g, "")}`);
  }
}

function parseObject(text: string): JsonObject {
  const value = tryParseJson(text);
  return isObject(value) ? value : {};
}

function toKeys(who: string, { AccessKeyId, AccessKeySecret, SecurityToken, Expiration }: JsonObject): OssKeys {
  const expiration = new Date(typeof Expiration === "string" ? Expiration : Number.NaN);
  if (isKeyText(AccessKeyId) && isKeyText(AccessKeySecret) && isKeyText(SecurityToken) && !Number.isNaN(expiration.getTime())) {
    return { accessKeyId: AccessKeyId, accessKeySecret: AccessKeySecret, securityToken: SecurityToken, expiration };
  }
  throw new Error(`the response of ${who} has no credentials`);
}
