/**
 * The AWS SDK's client as Weir uses it. It does not retry (`retrying-store.ts` does), and it sends nothing that stores beside Amazon's or
 * proxies in between are known to reject: no `Expect`, no trailing checksums, and `Content-MD5` with DeleteObjects, which many of them
 * require and the SDK replaced by checksums of its own. A directory bucket gets the SDK's checksum.
 */
import { createHash } from "node:crypto";
import { S3Client, type S3ClientConfig } from "@aws-sdk/client-s3";
import { defaultProvider } from "@aws-sdk/credential-provider-node";
import type { AnswerFacts } from "../http/store-calls.ts";
import type { S3Access } from "./s3-access.ts";
import type { Credentials } from "./s3-credentials.ts";
import { isSessionRefused } from "./s3-errors.ts";
import { S3HttpHandler } from "./s3-http.ts";
import type { S3Sessions } from "./s3-sessions.ts";
import { recallAuthorities } from "./s3-trust.ts";

export interface S3Place {
  /** undefined: as the AWS default chain says; "us-east-1" when there is an endpoint. */
  readonly region: string | undefined;
  readonly endpoint: string | undefined;
  readonly pathStyle: boolean;
  readonly access?: S3Access | undefined;
}

/** Without a logger, the SDK prints a hint on the console for each response that an abort has interrupted. */
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

interface BuiltRequest {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  path: string;
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly body?: string | Uint8Array;
}

/** Runs the chain again for each call. Only if it fails, its last answer is used for as long as that is valid. */
export function askChain(
  given?: Credentials,
  access: S3Access = {},
  isValid = (_: Credentials) => true,
): (context: unknown) => Promise<Credentials> {
  if (given !== undefined) return () => Promise.resolve(given);
  const ca = recallAuthorities(access);
  // The client for STS inherits the handler of S3's client. Those for SSO do not.
  const trust = ca === undefined ? {} : { clientConfig: { requestHandler: new S3HttpHandler(ca) } };
  const { profile } = access;
  const init = { ignoreCache: true, ...trust };
  return async (context) => {
    try {
      // The chain would take the machine's identity in the place of a mistyped profile.
      const provider =
        profile === undefined ? defaultProvider(init) : (await import("@aws-sdk/credential-provider-ini")).fromIni({ ...init, profile });
      access.credentials = await provider(context as Parameters<typeof provider>[0]);
    } catch (error) {
      if (access.credentials === undefined || !isValid(access.credentials)) throw error;
    }
    return access.credentials;
  };
}

export interface ClientOptions {
  /** True: no request has a header of S3's newer checksums. */
  readonly isMd5?: boolean;
  /** Called for each request. Its result is called for the response, also for a rejection. */
  readonly onSent?: () => (facts: AnswerFacts) => void;
  /** For a directory bucket. Without them, each request is signed with the ordinary credentials. */
  readonly sessions?: S3Sessions | undefined;
}

export function makeS3Client(
  { region, endpoint, pathStyle, access = {} }: S3Place,
  credentials: (context?: unknown) => Promise<Credentials>,
  { onSent, sessions, isMd5 = false }: ClientOptions = {},
): S3Client {
  const config: S3ClientConfig = {
    forcePathStyle: pathStyle,
    maxAttempts: 1,
    requestHandler: new S3HttpHandler(recallAuthorities(access)),
    // "memoized" tells the SDK not to cache the credentials, because Weir does that.
    credentials: Object.assign(credentials, { memoized: true }),
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    expectContinueHeader: false,
    ...(sessions === undefined ? { disableS3ExpressSessionAuth: true } : useSessions(sessions)),
  };
  if (endpoint !== undefined) config.endpoint = endpoint;
  if (region !== undefined) config.region = region;
  else if (endpoint !== undefined) config.region = "us-east-1";
  else if (access.region !== undefined) config.region = access.region;
  const client = new S3Client(config);
  client.middlewareStack.add(
    (next, context) => (args) => {
      const request = args.request as BuiltRequest;
      context.logger = SILENT;
      if (config.region === undefined && access.region === undefined) void noteRegion(client, access);
      // With an IP address as the endpoint, the SDK puts two slashes after a directory bucket's name. Every key would begin with one.
      if (endpoint !== undefined) request.path = request.path.replace(/(--xa?-s3\/)\//, "$1");
      if (request.method === "PUT") request.headers["x-amz-content-sha256"] = "UNSIGNED-PAYLOAD";
      // The checksum is requested by a header, because with ChecksumMode the SDK would verify it in JavaScript, which is slower than the
      // addon.
      if (context.commandName === "GetObjectCommand" && !isMd5) request.headers["x-amz-checksum-mode"] = "ENABLED";
      if (context.commandName === "DeleteObjectsCommand" && context.s3ExpressIdentity === undefined) replaceChecksumByMd5(request);
      return next(args);
    },
    // After the SDK's own checksums, before the signature.
    { step: "build", name: "weirHeaders", priority: "low" },
  );
  client.middlewareStack.add(
    (next) => async (args) => {
      const onAnswer = onSent?.();
      const answer = await next(args);
      const { headers } = answer.response as { headers?: Record<string, string> };
      const dateMs = Date.parse(headers?.date ?? "");
      const { protocol, hostname, port } = args.request as BuiltRequest;
      const serverUrl = `${protocol}//${hostname}${port === undefined ? "" : `:${port}`}`;
      onAnswer?.({ serverUrl, dateMs: Number.isNaN(dateMs) ? undefined : dateMs });
      return answer;
    },
    { step: "deserialize", name: "weirAnswerFacts", priority: "low" },
  );
  if (sessions !== undefined) {
    client.middlewareStack.add(
      (next) => (args) =>
        next(args).catch((error: unknown) => {
          const token = (args.request as BuiltRequest).headers["x-amz-s3session-token"];
          if (token !== undefined && isSessionRefused(error)) sessions.noteRefused(token);
          throw error;
        }),
      { step: "finalizeRequest", name: "weirRefusedSession", priority: "low" },
    );
  }
  return client;
}

/** For a client that has built a request, and so knows its region. */
async function noteRegion(client: S3Client, access: S3Access): Promise<void> {
  const region = await client.config.region().catch(() => undefined);
  if (region !== undefined) access.region = region;
}

/** The SDK asks for a session twice for each request: whether there is one, and then which. */
function useSessions(sessions: S3Sessions): S3ClientConfig {
  return {
    disableS3ExpressSessionAuth: async () => (await sessions.provide()) === undefined,
    s3ExpressIdentityProvider: { getS3ExpressIdentity: async (ordinary) => (await sessions.provide()) ?? ordinary },
  };
}

function replaceChecksumByMd5({ headers, body = "" }: BuiltRequest): void {
  for (const name of Object.keys(headers)) {
    if (/^x-amz-(sdk-)?checksum-/i.test(name)) delete headers[name];
  }
  headers["content-md5"] = createHash("md5").update(body).digest("base64");
}
