/** Sends CreateSession, which gives the short-lived credentials for an S3 Express One Zone bucket (`s3-sessions.ts`). */
import { CreateSessionCommand } from "@aws-sdk/client-s3";
import type { Clock } from "../../base/clock.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import type { RenewedCredentials } from "../http/renewed-credentials.ts";
import { endingWith } from "../http/store-calls.ts";
import { makeS3Client, type S3Place } from "./s3-client.ts";
import { adviseOnConditions } from "./s3-conditions.ts";
import type { Credentials } from "./s3-credentials.ts";
import { areCredentialsRefused, classifyS3Error, isDenied, isUnknownRequest } from "./s3-errors.ts";
import type { Session } from "./s3-sessions.ts";

const TIMEOUT_MS = 5_000;
const DOCUMENTED_LIFETIME_MS = 300_000;

export interface SessionRequest {
  readonly place: S3Place & { readonly bucket: string };
  readonly description: string;
  readonly credentials: RenewedCredentials<Credentials>;
  readonly clock: Clock;
}

/**
 * Creates an S3 Express session. Returns undefined if a custom endpoint does not support sessions. The ordinary credentials must then be
 * used. It rejects with Weir's own error type (`Trouble`), and never with the SDK's. Otherwise a PUT or GET that waits for the session
 * could mistake the error for its own response from S3.
 */
export async function createSession({ place, description, credentials, clock }: SessionRequest): Promise<Session | undefined> {
  let serverMs: number | undefined;
  const client = makeS3Client(place, credentials.provide, {
    onSent:
      () =>
      ({ dateMs }) => {
        serverMs = dateMs;
      },
  });
  const timeout = new CallTimeout(clock, TIMEOUT_MS, undefined);
  let { generation } = credentials;
  let awaitsSource = false;
  const send = async () => {
    awaitsSource = true;
    await client.config.credentials();
    awaitsSource = false;
    ({ generation } = credentials);
    return client.send(new CreateSessionCommand({ Bucket: place.bucket }), { abortSignal: timeout.signal });
  };
  const sendAgain = async (error: unknown) => (isDenied(error) && (await credentials.replace(generation)) ? send() : Promise.reject(error));
  try {
    const answer = await endingWith(timeout.signal, send().catch(sendAgain));
    const { AccessKeyId, SecretAccessKey, SessionToken, Expiration } = answer.Credentials ?? {};
    if (AccessKeyId === undefined || SecretAccessKey === undefined || SessionToken === undefined) return undefined;
    const lifetimeMs = Expiration === undefined ? DOCUMENTED_LIFETIME_MS : Expiration.getTime() - (serverMs ?? clock.wallMs());
    return { credentials: { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: SessionToken }, lifetimeMs };
  } catch (error) {
    if (place.endpoint !== undefined && isUnknownRequest(error)) return undefined;
    if (areCredentialsRefused(error)) credentials.noteRefused(generation);
    const context = { store: description, operation: "CreateSession", key: "", region: place.region };
    const trouble = classifyS3Error({
      ...context,
      error: timeout.expired && awaitsSource ? credentials.describeSilence() : error,
      credentialsWorked: credentials.hasWorked,
      sent: true,
      timedOut: timeout.expired,
      aborted: false,
    });
    throw adviseOnConditions(trouble, context.operation, place);
  } finally {
    timeout.dispose();
    client.destroy();
  }
}
