/**
 * IAM authentication for Amazon MSK. It is OAUTHBEARER, and the token is a presigned URL (AWS Signature Version 4) for the action
 * `kafka-cluster:Connect`. Each login signs a new token, so a connection renews it with its session. The AWS SDK is loaded at the first login.
 */
import { createHash, createHmac } from "node:crypto";
import type { DefaultProviderInit } from "@aws-sdk/credential-provider-node";
import { hideSecrets } from "../../base/hide-secrets.ts";
import { messageOf, nonRetryable, Trouble, usage } from "../../base/trouble.ts";
import { type ClientLogin, tokenLogin } from "../client-mechanisms.ts";
import type { Take } from "./client-dialects.ts";
import type { LoginContext } from "./token-source.ts";

interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

const REGION_KEY = "sasl.aws.region";
const HANDLER_KEYS = ["sasl.login.callback.handler.class", "sasl.client.callback.handler.class"];
const REGION_OF_HOST = /\.kafka(?:-serverless)?\.([a-z\d-]+)\.amazonaws\.com(?:\.cn)?\.?$/i;
/** The JAAS options of AWS's Java login module for MSK that are accepted and ignored. They do not affect which identity logs in. */
const NEEDLESS_OPTIONS = ["awsDebugCreds", "awsMaxRetries", "awsMaxBackOffTimeMs", "awsStsRegion"];
const SERVICE = "kafka-cluster";
const ALGORITHM = "AWS4-HMAC-SHA256";
const TOKEN_SECONDS = 900;
/**
 * After MSK has denied a login, the AWS credentials are loaded again, but at most once in this interval. If an IAM policy is wrong, every
 * login is denied, and each would otherwise load them again.
 */
const AFTER_DENIAL_MS = 16_000;
/** Matches the names that the AWS SDK generates for a role session if none is configured. */
const GENERATED_SESSION = /^aws-sdk-js-(?:session-)?\d+$/;

/**
 * Builds the login for IAM authentication at Amazon MSK. Returns undefined if the client's settings ask for another kind of login. `jaas`
 * has the options of `sasl.jaas.config`. Throws the Trouble "usage" for invalid settings.
 */
export function tryReadIamLogin(
  take: Take,
  mechanism: string | undefined,
  jaas: ReadonlyMap<string, string>,
  context: LoginContext,
): ClientLogin | undefined {
  if (mechanism !== "AWS_MSK_IAM" && mechanism !== "OAUTHBEARER") return undefined;
  const handlers = HANDLER_KEYS.map(take);
  if (mechanism === "OAUTHBEARER" && !handlers.some((name) => name?.endsWith(".IAMOAuthBearerLoginCallbackHandler"))) return undefined;
  const refused = [...jaas.keys()].find((option) => option !== "awsProfileName" && !NEEDLESS_OPTIONS.includes(option));
  if (refused !== undefined) {
    throw usage(
      `Weir's client does not support the option ${refused} of sasl.jaas.config for IAM`,
      "put the role or the keys into an AWS profile, and name it with the option awsProfileName",
    );
  }
  const region = readRegion(take, context);
  const { clock } = context;
  const makeChain = () => makeCredentialChain(jaas.get("awsProfileName"), region);
  let chain = makeChain();
  let isDenied = false;
  let replacedMs = Number.NEGATIVE_INFINITY;
  const login = tokenLogin(async () => {
    // After a denied login, create a new credential provider chain. The AWS SDK's old chain would keep using a revoked session until it
    // expires, and would never notice a replaced access key. If the new chain finds no credentials, the old chain is kept.
    if (isDenied && Math.abs(clock.wallMs() - replacedMs) >= AFTER_DENIAL_MS) {
      [isDenied, replacedMs] = [false, clock.wallMs()];
      const next = makeChain();
      await next();
      chain = next;
    }
    return signIamToken(await chain(), region, clock.wallMs());
  });
  const exchange: ClientLogin["exchange"] = (...parts) =>
    login.exchange(...parts).catch((error: unknown) => {
      if (error instanceof Trouble && error.code === "sasl-authentication-failed") isDenied = true;
      throw error;
    });
  // `getToken` is left out, so that this token is never passed to a schema registry.
  return { mechanism: login.mechanism, exchange };
}

function readRegion(take: Take, { bootstrap, environment }: LoginContext): string {
  const ofHost = bootstrap.map(({ host }) => REGION_OF_HOST.exec(host)?.[1]?.toLowerCase()).find(Boolean);
  const region = take(REGION_KEY) || ofHost || environment.AWS_REGION || environment.AWS_DEFAULT_REGION;
  const remedy = `set ${REGION_KEY} to the cluster's region, such as eu-west-1`;
  if (!region) throw usage("IAM needs a region, and the names of the brokers have none", remedy);
  if (!/^[a-z][a-z\d-]*$/.test(region)) throw usage(`invalid AWS region "${hideSecrets(region)}"`, remedy);
  return region;
}

/**
 * Returns a function that gets AWS credentials from the SDK's default provider chain. The chain caches them, and renews them before they
 * expire. The function rejects with the Trouble "no-token" if there are none.
 */
function makeCredentialChain(profile: string | undefined, region: string): () => Promise<AwsCredentials> {
  let chain: (() => Promise<AwsCredentials>) | undefined;
  return async () => {
    try {
      const { defaultProvider }: typeof import("@aws-sdk/credential-provider-node") = require("@aws-sdk/credential-provider-node");
      chain ??= defaultProvider({
        ...(profile === undefined ? {} : { profile }),
        ignoreCache: true,
        clientConfig: { region },
        ...makeRoleAssumers(region),
      });
      return await chain();
    } catch (error) {
      const isRoleDenied = error instanceof Error && error.name === "AccessDenied";
      throw nonRetryable(
        "no-token",
        `there are no AWS credentials for IAM: ${hideSecrets(messageOf(error))}`,
        isRoleDenied
          ? "allow sts:AssumeRole, or sts:AssumeRoleWithWebIdentity, in the role's trust policy"
          : "give this machine a role, or set awsProfileName in sasl.jaas.config",
      );
    }
  };
}

/**
 * Makes role sessions use the fixed name "weir" instead of a generated one, which contains the time. The session name is part of the
 * principal, and MSK refuses a re-authentication under another principal.
 */
function makeRoleAssumers(region: string): Pick<DefaultProviderInit, "roleAssumer" | "roleAssumerWithWebIdentity"> {
  const loadSts = (): typeof import("@aws-sdk/client-sts") => require("@aws-sdk/client-sts");
  const rename = <Request extends { RoleSessionName: string }>(request: Request): Request =>
    GENERATED_SESSION.test(request.RoleSessionName) ? { ...request, RoleSessionName: "weir" } : request;
  return {
    roleAssumer: (source, request) => loadSts().getDefaultRoleAssumer({ region })(source, rename(request)),
    roleAssumerWithWebIdentity: (request) => loadSts().getDefaultRoleAssumerWithWebIdentity({ region })(rename(request)),
  };
}

function signIamToken({ accessKeyId, secretAccessKey, sessionToken }: AwsCredentials, region: string, wallMs: number): string {
  const host = `kafka.${region}.amazonaws.com`;
  const time = new Date(wallMs).toISOString().replace(/[-:]|\.\d+/g, "");
  const scope = [time.slice(0, 8), region, SERVICE, "aws4_request"];
  // The parameters are sorted by name, as Signature Version 4 requires.
  const parameters = {
    Action: `${SERVICE}:Connect`,
    "X-Amz-Algorithm": ALGORITHM,
    "X-Amz-Credential": [accessKeyId, ...scope].join("/"),
    "X-Amz-Date": time,
    "X-Amz-Expires": String(TOKEN_SECONDS),
    ...(sessionToken ? { "X-Amz-Security-Token": sessionToken } : {}),
    "X-Amz-SignedHeaders": "host",
  };
  const query = Object.entries(parameters)
    .map(([name, value]) => `${name}=${encodeStrictly(value)}`)
    .join("&");
  const request = ["GET", "/", query, `host:${host}\n`, "host", sha256("")].join("\n");
  const key = scope.reduce<Buffer>(
    (known, part) => createHmac("sha256", known).update(part).digest(),
    Buffer.from(`AWS4${secretAccessKey}`),
  );
  const signature = createHmac("sha256", key)
    .update([ALGORITHM, time, scope.join("/"), sha256(request)].join("\n"))
    .digest("hex");
  return Buffer.from(`https://${host}/?${query}&X-Amz-Signature=${signature}&User-Agent=weir`).toString("base64url");
}

const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

/** Percent-encodes text as RFC 3986 requires. */
function encodeStrictly(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}
