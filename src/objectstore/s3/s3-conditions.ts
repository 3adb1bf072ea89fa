/** Names the conditions that companies commonly put into policies. A denial by S3 never says which condition a request has failed. */
import { StoreTrouble } from "../troubles.ts";
import { isDirectoryBucket } from "./s3-bucket.ts";
import { type HeaderOptions, renderHeaderOptions } from "./s3-header-options.ts";

interface DeniedPlace {
  readonly bucket: string;
  readonly endpoint: string | undefined;
  readonly headerOptions?: HeaderOptions | undefined;
}

/** Matches the denials that are about something else than a condition on the request. */
const OTHER_CAUSE = /\bkms:|object lock/i;

/** Extends the remedy of an AccessDenied by the conditions that this request may have failed. Returns any other error unchanged. */
export function adviseOnConditions(error: unknown, operation: string, place: DeniedPlace): unknown {
  if (!(error instanceof StoreTrouble) || error.code !== "store-access-denied") return error;
  const { code, message, retryable, exitCode, cause } = error;
  if (!(cause instanceof Error) || cause.name !== "AccessDenied" || OTHER_CAUSE.test(cause.message)) return error;
  const { bucket, endpoint, headerOptions = {} } = place;
  const { expectedBucketOwner } = headerOptions;
  // S3 Tables chooses a table's bucket and its encryption, and no URL names that bucket.
  const takesHeaders = ["put", "createOnce", "CreateSession"].includes(operation) && !bucket.endsWith("--table-s3");
  const advice = [
    error.remedy,
    ...(takesHeaders ? adviseOnHeaders(headerOptions, isDirectoryBucket(bucket)) : []),
    expectedBucketOwner && `Check that the bucket belongs to the account of expectedBucketOwner=${expectedBucketOwner}.`,
    endpoint?.startsWith("http:") && "If a policy demands TLS (aws:SecureTransport), use an https:// endpoint.",
    "If a policy demands a VPC endpoint (aws:SourceVpce), route the requests through it, and not through a proxy.",
  ];
  return new StoreTrouble(error.store, { code, message, remedy: advice.filter(Boolean).join(" "), retryable, exitCode, cause });
}

function adviseOnHeaders({ acl, expectedBucketOwner: _, ...encryption }: HeaderOptions, isDirectory: boolean): readonly string[] {
  const sent = renderHeaderOptions(encryption).join("&");
  const advice = [
    sent === ""
      ? "If a policy demands the encryption header, add sse=AES256 or sse=aws:kms&sseKmsKeyId=KEY-ARN to the options of this bucket's URL."
      : `Check that the policies allow ${sent}. They may demand another mode, or the key's full ARN in sseKmsKeyId.`,
  ];
  if (acl === undefined && !isDirectory) advice.push("If a policy demands an ACL, add acl=bucket-owner-full-control.");
  return advice;
}
