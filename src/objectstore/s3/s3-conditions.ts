/**
 * Adds advice to an AccessDenied error about the conditions that IAM and bucket policies commonly have, such as required encryption or TLS.
 * S3 itself never says which condition a request has failed.
 */
import { StoreTrouble } from "../troubles.ts";
import { isDirectoryBucket } from "./s3-bucket.ts";
import { type HeaderOptions, renderHeaderOptions } from "./s3-header-options.ts";

interface DeniedPlace {
  readonly bucket: string;
  readonly endpoint: string | undefined;
  readonly headerOptions?: HeaderOptions | undefined;
}

/** Matches AccessDenied messages whose cause is a KMS key or Object Lock. Advice about policy conditions would not help there. */
const OTHER_CAUSE = /\bkms:|object lock/i;

/**
 * Adds to an AccessDenied error's advice the IAM policy conditions that the request may have failed, such as a required encryption header.
 * Returns any other error unchanged.
 */
export function adviseOnConditions(error: unknown, operation: string, place: DeniedPlace): unknown {
  if (!(error instanceof StoreTrouble) || error.code !== "store-access-denied") return error;
  const { code, message, retryable, exitCode, cause } = error;
  if (!(cause instanceof Error) || cause.name !== "AccessDenied" || OTHER_CAUSE.test(cause.message)) return error;
  const { bucket, endpoint, headerOptions = {} } = place;
  const { expectedBucketOwner } = headerOptions;
  // Advice to add URL options for encryption or an ACL is given only for writes, and not for a bucket of S3 Tables. That service chooses
  // the bucket and its encryption itself, so the operator has no URL to add options to.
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
      ? "If a policy demands the encryption header, add sse=AES256 or sse=aws:kms&sseKmsKeyId=KEY-ARN to the options of this bucket's URL. Both override the bucket's default key, so name that key if it has one."
      : `Check that the policies allow ${sent}. They may demand another mode, or the key's full ARN in sseKmsKeyId.`,
  ];
  if (acl === undefined && !isDirectory) advice.push("If a policy demands an ACL, add acl=bucket-owner-full-control.");
  return advice;
}
