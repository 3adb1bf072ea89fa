/**
 * Gets temporary credentials from STS that can only read one folder of a bucket. They allow only what both the role and the session policy
 * allow.
 *
 * For a store outside AWS, such as MinIO or Ceph, the STS request goes to the store's own endpoint. `AWS_ENDPOINT_URL_STS` overrides that.
 */
import { AssumeRoleCommand, STSClient } from "@aws-sdk/client-sts";
import type { Clock } from "../../base/clock.ts";
import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import { escapeControls, Trouble } from "../../base/trouble.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import { SourceError } from "../http/credential-source.ts";
import { RenewedCredentials } from "../http/renewed-credentials.ts";
import { endingWith } from "../http/store-calls.ts";
import type { VendedCredentials, VendRequest } from "../kinds/store-kind.ts";
import { describeError, getGeneralRemedy } from "../troubles.ts";
import { AwsChain } from "./aws-chain.ts";
import type { S3Bucket } from "./s3-bucket.ts";
import type { S3Place } from "./s3-client.ts";
import { S3HttpHandler } from "./s3-http.ts";
import { recallAuthorities } from "./s3-trust.ts";

/**
 * The lifetime of the temporary credentials that table readers get. One hour is the maximum that STS allows when the broker itself runs
 * under an assumed role.
 */
const LIFETIME_SECONDS = 3_600;
const DEADLINE_MS = 10_000;
const MAX_SESSION_NAME = 64;

export async function vendS3Credentials(
  place: S3Bucket & S3Place,
  { role, folder, principal }: VendRequest,
  clock: Clock,
): Promise<VendedCredentials> {
  const { bucket, prefix, access = {} } = place;
  const isAtAws = place.endpoint === undefined || /\.amazonaws\.com(?:\.cn)?$/.test(URL.parse(place.endpoint)?.hostname ?? "");
  const endpoint = readProcessEnvironment().AWS_ENDPOINT_URL_STS || (isAtAws ? undefined : place.endpoint);
  const region = place.region ?? (place.endpoint === undefined ? access.region : "us-east-1");
  const client = new STSClient({
    maxAttempts: 2,
    credentials: new RenewedCredentials(new AwsChain(undefined, access), clock).provide,
    requestHandler: new S3HttpHandler(recallAuthorities(access)),
    ...(endpoint === undefined ? {} : { endpoint }),
    ...(region === undefined ? {} : { region }),
  });
  const command = new AssumeRoleCommand({
    RoleArn: role,
    RoleSessionName: `weir-${principal.replace(/[^\w+=,.@-]/g, "-")}`.slice(0, MAX_SESSION_NAME),
    DurationSeconds: LIFETIME_SECONDS,
    Policy: printReadPolicy(role.split(":")[1] ?? "aws", bucket, prefix === "" ? folder : `${prefix}/${folder}`, isAtAws),
  });
  const timeout = new CallTimeout(clock, DEADLINE_MS, undefined);
  try {
    const { Credentials: vended } = await endingWith(timeout.signal, client.send(command, { abortSignal: timeout.signal }));
    if (!vended?.AccessKeyId || !vended.SecretAccessKey || !vended.SessionToken) throw new Error("the response has no credentials");
    const endMs = vended.Expiration?.getTime() ?? clock.wallMs() + 1_000 * LIFETIME_SECONDS;
    const usedRegion = await client.config.region();
    return {
      access: {
        "s3.access-key-id": vended.AccessKeyId,
        "s3.secret-access-key": vended.SecretAccessKey,
        "s3.session-token": vended.SessionToken,
        "s3.session-token-expires-at-ms": String(endMs),
        "s3.region": usedRegion,
        "client.region": usedRegion,
      },
      lifetimeMs: Math.min(1_000 * LIFETIME_SECONDS, endMs - clock.latestWallMs()),
    };
  } catch (error) {
    // Only the first line is kept. In the error for a wrong signature, the other lines repeat the request's headers with the session token.
    const said = escapeControls(describeError(error).split("\n")[0]!.slice(0, 400));
    throw new Trouble({
      code: "table-credentials-unavailable",
      message: `STS gave no credentials for the role ${role}: ${said}`,
      remedy:
        error instanceof SourceError
          ? (error.remedy ?? getGeneralRemedy(error.code))
          : "Check table.credentials.role, and allow the broker sts:AssumeRole in that role's trust policy.",
      retryable: true,
    });
  } finally {
    timeout.dispose();
    client.destroy();
  }
}

/**
 * Returns the IAM session policy that allows reading and listing one folder. `partition` is the second part of an ARN, such as "aws-cn".
 */
export function printReadPolicy(partition: string, bucket: string, folder: string, isAws: boolean): string {
  const bucketArn = `arn:${partition.startsWith("aws") ? partition : "aws"}:s3:::${bucket}`;
  // These three characters are escaped, because they begin a wildcard or a variable in a policy.
  const files = `${folder.replace(/[*?$]/g, (special) => `\${${special}}`)}/*`;
  const Statement = [
    { Effect: "Allow", Action: "s3:GetObject", Resource: `${bucketArn}/${files}` },
    { Effect: "Allow", Action: "s3:ListBucket", Resource: bucketArn, Condition: { StringLike: { "s3:prefix": files } } },
  ];
  // The policy also allows KMS decryption through S3, or readers could not read a bucket that is encrypted with a KMS key. This is added
  // only on AWS, because other vendors reject the condition `kms:ViaService`.
  const decrypt = { Effect: "Allow", Action: "kms:Decrypt", Resource: "*", Condition: { StringLike: { "kms:ViaService": "s3.*" } } };
  return JSON.stringify({ Version: "2012-10-17", Statement: isAws ? [...Statement, decrypt] : Statement });
}
