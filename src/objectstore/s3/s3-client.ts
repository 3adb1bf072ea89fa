/**
 * Configures the AWS SDK's S3 client. The client does not retry, because `retrying-store.ts` does.
 *
 * It avoids what some S3-compatible stores and proxies reject, so it sends no `Expect` header and no trailing checksums. DeleteObjects
 * carries `Content-MD5` instead of the SDK's newer checksum, because many stores require it. Only a directory bucket gets the SDK's
 * checksum.
 */
import { createHash } from "node:crypto";
import { S3Client, type S3ClientConfig } from "@aws-sdk/client-s3";
import type { AnswerFacts } from "../http/store-calls.ts";
import type { S3Access } from "./s3-access.ts";
import type { Credentials } from "./s3-credentials.ts";
import { isSessionRefused } from "./s3-errors.ts";
import { type HeaderList, type HeaderOptions, listOptionHeaders } from "./s3-header-options.ts";
import { S3HttpHandler } from "./s3-http.ts";
import type { S3Sessions } from "./s3-sessions.ts";
import { recallAuthorities } from "./s3-trust.ts";

export interface S3Place {
  /** The bucket's region. The default is "us-east-1" if there is an endpoint, and otherwise the region of the AWS default chain. */
  readonly region: string | undefined;
  readonly endpoint: string | undefined;
  readonly pathStyle: boolean;
  readonly access?: S3Access | undefined;
  readonly headerOptions?: HeaderOptions | undefined;
}

/**
 * A logger that discards everything. Without one, the AWS SDK prints a hint on the console for each response that an abort has interrupted.
 */
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

interface CommandFacts {
  readonly commandName?: string;
  readonly isS3ExpressBucket?: boolean;
}

interface BuiltRequest {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  path: string;
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly body?: string | Uint8Array;
}

export interface ClientOptions {
  /** Whether checksums are MD5. No request then has one of S3's newer `x-amz-checksum-*` headers. */
  readonly isMd5?: boolean;
  /** Called when a request is sent. The function that it returns is called when the response arrives, even an error response. */
  readonly onSent?: () => (facts: AnswerFacts) => void;
  /** The sessions of a directory bucket (S3 Express One Zone). Without them, each request is signed with the ordinary credentials. */
  readonly sessions?: S3Sessions | undefined;
}

export function makeS3Client(
  { region, endpoint, pathStyle, access = {}, headerOptions }: S3Place,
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
      // This works around a bug of the AWS SDK. With an IP address as the endpoint, it puts two slashes after a directory bucket's name in
      // the path, so every key would begin with a slash.
      if (endpoint !== undefined) request.path = request.path.replace(/(--xa?-s3\/)\//, "$1");
      for (const [name, value] of listCommandHeaders(headerOptions, context)) request.headers[name] = value;
      if (request.method === "PUT") request.headers["x-amz-content-sha256"] = "UNSIGNED-PAYLOAD";
      // S3 is asked for the object's checksum by setting the header directly. With the SDK's option `ChecksumMode`, the SDK would also
      // verify the checksum in JavaScript, which is slower than Weir's native code.
      if (context.commandName === "GetObjectCommand" && !isMd5) request.headers["x-amz-checksum-mode"] = "ENABLED";
      if (context.commandName === "DeleteObjectsCommand" && context.s3ExpressIdentity === undefined) replaceChecksumByMd5(request);
      return next(args);
    },
    // This middleware runs after the SDK has added its own checksums, and before it signs the request.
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

function listCommandHeaders(options: HeaderOptions | undefined, { commandName, isS3ExpressBucket }: CommandFacts): HeaderList {
  if (commandName === "PutObjectCommand") return listOptionHeaders(options, "put");
  if (commandName === "CreateSessionCommand") return listOptionHeaders(options, "session");
  // This request gets no additional headers, because a directory bucket does not accept `x-amz-expected-bucket-owner` with it.
  if (commandName === "GetBucketLifecycleConfigurationCommand" && isS3ExpressBucket === true) return [];
  return listOptionHeaders(options, "other");
}

/** Saves the client's region in `access`, so that later clients need not look it up. The client must have built a request already. */
async function noteRegion(client: S3Client, access: S3Access): Promise<void> {
  const region = await client.config.region().catch(() => undefined);
  if (region !== undefined) access.region = region;
}

/**
 * Returns the SDK configuration that signs requests with the S3 Express sessions that Weir manages, instead of the SDK's own. For each
 * request, the SDK first calls `disableS3ExpressSessionAuth` to ask whether there is a session, and then `getS3ExpressIdentity` to get it.
 */
function useSessions(sessions: S3Sessions): S3ClientConfig {
  return {
    // The service name for signatures is set explicitly. With a session, the SDK would take it from this client's first request, which it
    // expects to be CreateSession. But Weir sends CreateSession with another client.
    ...{ signingName: "s3express" },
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
