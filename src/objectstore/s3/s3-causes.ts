/**
 * Explains the errors of S3 and compatible stores whose HTTP status is misleading. For example, a full bucket in Ceph and a suspended AWS
 * account both return 403, as wrong credentials do. The error codes are taken from the vendors' documentation and source code. They were
 * not reproduced on the real services.
 */
import type { StoreTroubleCode } from "../troubles.ts";

export interface S3Cause {
  readonly code: StoreTroubleCode;
  readonly remedy: string;
}

const CONTINUES = "Writes are retried and continue without a restart.";

/** The known causes of errors. The first entry whose pattern matches "CODE: MESSAGE" applies. */
const CAUSES: readonly (readonly [pattern: RegExp, code: StoreTroubleCode, remedy: string])[] = [
  [
    /^(?:QuotaExceeded|XMinioAdminBucketQuotaExceeded):/,
    "store-full",
    `Raise the quota of the bucket or of its owner, or free space in it. A quota can also limit the number of objects. ${CONTINUES}`,
  ],
  [/^(?:XMinioStorageFull|InsufficientCapacity):/, "store-full", `Free space on the store's disks, or add disks. ${CONTINUES}`],
  [
    /^(?:AccountProblem|AllAccessDisabled|InvalidPayer|NotSignedUp|NotEntitled):/,
    "store-access-denied",
    "The provider has disabled the account or the bucket. Check the account's billing and subscription, or ask the provider's support.",
  ],
  [/^InvalidAccessKeyId: Your account is disabled/, "store-access-denied", "Enable the user or its access key in MinIO."],
  [/^XMinioInsecureClientRequest:/, "store-redirected", "Use an https:// endpoint in object.store."],
  [/^UserSuspended:/, "store-access-denied", "Enable the user or the bucket. In Ceph, that is `radosgw-admin user enable`."],
  [
    /^InvalidObjectState:/,
    "store-access-denied",
    "Restore the object from its archive class, and exclude this prefix from lifecycle rules and Intelligent-Tiering's archive tiers.",
  ],
  [/^AccessControlListNotSupported:/, "store-refused", "Remove the option acl from this bucket's URL. The bucket has ACLs turned off."],
  [/^InvalidTlsVersion:/, "store-access-denied", "Let the proxy in front of the store use TLS 1.2 or later, as Weir does."],
  [/^KMS\.ThrottlingException:/, "store-unavailable", "Turn on S3 Bucket Keys, or raise the request quota of KMS. Requests are retried."],
  [
    /^KMS\.(?:Disabled|NotFound|KMSInvalidState|InvalidKeyUsage)Exception:/,
    "store-refused",
    "Check that the bucket's KMS key, or that of sseKmsKeyId, exists, is symmetric and enabled, and is not pending deletion.",
  ],
  // These are KMS errors from MinIO. It calls its KMS with its own identity, so the advice is to check the store and not the broker's
  // permissions.
  [
    /^(?:kms:\w+:|NotImplemented: .*KMS is not configured)/,
    "store-refused",
    "Check that the store has a KMS, that the bucket's key exists there, and that the store may use it.",
  ],
  [
    /^(?:ObjectLockedByBucketPolicy:|AccessDenied: .*object lock|InvalidRequest: .*WORM protected)/i,
    "store-access-denied",
    "The object is locked. Wait until its retention ends, or remove its legal hold. A cluster's own bucket must have no locks.",
  ],
  [
    /^AccessDenied: .*(?:service|resource) control policy/,
    "store-access-denied",
    "Change the organization's control policy that denies this request. No permission of the role overrides it.",
  ],
  [/^AccessDenied: .*VPC endpoint policy/, "store-access-denied", "Allow this bucket and action in the policy of the VPC endpoint."],
  [
    /^AccessDenied: .*no (?:permissions boundary|session policy) allows/,
    "store-access-denied",
    "Allow the action in the permissions boundary or the session policy that this line names. It limits the role's permissions.",
  ],
  [
    /^AccessDenied: .*explicit deny/,
    "store-access-denied",
    "Change the Deny statement in the policy that this line names. No further permission overrides it.",
  ],
];

/** Returns the known cause of an S3 error, or undefined if there is none. `said` has the form "CODE: MESSAGE". */
export function tryFindS3Cause(said: string): S3Cause | undefined {
  const found = CAUSES.find(([pattern]) => pattern.test(said));
  return found && { code: found[1], remedy: found[2] };
}
