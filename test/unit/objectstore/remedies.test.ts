/** Rejections that share a status have different causes, and each needs its own remedy. */
import { expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import type { Trouble } from "../../../src/base/trouble.ts";
import { judgeAnswer } from "../../../src/objectstore/azure/azure-answers.ts";
import { judgeGcsAnswer } from "../../../src/objectstore/gcs/gcs-errors.ts";
import type { HttpAnswer, Verdict } from "../../../src/objectstore/http/dialect.ts";
import type { OssBucket } from "../../../src/objectstore/oss/oss-bucket.ts";
import { OssDialect } from "../../../src/objectstore/oss/oss-dialect.ts";
import { classifyKeyError, classifyS3Error, toServiceError } from "../../../src/objectstore/s3/s3-errors.ts";

const CALL = { store: "s3://b/p", operation: "createOnce", key: "k" };
const toXml = (code: string, message = ""): string => `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
const deny = (text: string): HttpAnswer => ({ operation: "put", status: 403, headers: new Headers(), text });

test.each([
  [403, "QuotaExceeded", "", "store-full", "quota"],
  [400, "XMinioAdminBucketQuotaExceeded", "", "store-full", "quota"],
  [507, "XMinioStorageFull", "", "store-full", "disks"],
  [403, "AllAccessDisabled", "", "store-access-denied", "billing"],
  [403, "UserSuspended", "", "store-access-denied", "user enable"],
  [403, "InvalidObjectState", "", "store-access-denied", "archive"],
  [400, "KMS.DisabledException", "", "store-refused", "KMS key"],
  [400, "KMS.ThrottlingException", "", "store-unavailable", "Bucket Keys"],
  [403, "AccessDenied", "with an explicit deny in a service control policy", "store-access-denied", "organization"],
  [403, "AccessDenied", "no VPC endpoint policy allows it", "store-access-denied", "VPC endpoint"],
  [403, "AccessDenied", "with an explicit deny in a resource-based policy", "store-access-denied", "Deny statement"],
  [403, "AccessDenied", "", "store-access-denied", "s3:PutObject"],
  [403, "AccessDenied", "because no permissions boundary allows the s3:PutObject action", "store-access-denied", "boundary"],
  [400, "InvalidRequest", "Object is WORM protected and cannot be overwritten", "store-access-denied", "locked"],
  [403, "InvalidAccessKeyId", "Your account is disabled", "store-access-denied", "Enable the user"],
  [404, "kms:KeyNotFound", "", "store-refused", "has a KMS"],
  [403, "kms:NotAuthorized", "", "store-refused", "the store may use it"],
  [501, "NotImplemented", "KMS is not configured", "store-refused", "has a KMS"],
  [501, "NotImplemented", "", "store-refused", "checksum=md5"],
  [400, "XMinioInsecureClientRequest", "", "store-redirected", "https://"],
  [400, "IncompleteBody", "", "store-unavailable", "reachable"],
  [400, "XAmzContentSHA256Mismatch", "", "store-checksum-mismatch", "network"],
  // After a 500 the object may exist, whatever the code is.
  [500, "QuotaExceeded", "", "store-outcome-unknown", "reads the object"],
])("S3's %d %s %s is %s", (status, name, message, code, remedy) => {
  const error = toServiceError({ status, reason: "", body: Buffer.from(toXml(name, message)) });
  const trouble = classifyS3Error({ ...CALL, error, sent: true, timedOut: false, aborted: false }) as Trouble;
  expect(trouble.code).toBe(code);
  expect(trouble.remedy).toContain(remedy);
});

test("a user that is disabled while the broker runs is not told to renew credentials", () => {
  const error = toServiceError({ status: 403, reason: "", body: Buffer.from(toXml("InvalidAccessKeyId", "Your account is disabled")) });
  const trouble = classifyS3Error({ ...CALL, error, credentialsWorked: true, sent: true, timedOut: false, aborted: false }) as Trouble;
  expect(trouble.retryable).toBe(true);
  expect(trouble.remedy).toContain("Enable the user");
});

test("a locked key of a bulk deletion is not blamed on permissions", () => {
  const context = { ...CALL, operation: "delete", detail: "AccessDenied: protected by object lock" };
  expect(classifyKeyError("AccessDenied", context).remedy).toContain("locked");
});

test.each([
  ["InsufficientAccountPermissions", "subscription"],
  ["AuthorizationSourceIPMismatch", "addresses"],
  ["KeyVaultEncryptionKeyNotFound", "Key Vault"],
  ["UnauthorizedBlobOverwrite", "Write"],
  ["InvalidResourceName", "container's name"],
])("Azure's %s has its own remedy", (code, remedy) => {
  expect(judgeAnswer(deny(toXml(code))).remedy).toContain(remedy);
});

test.each([
  [403, "quotaExceeded", "quota"],
  [403, "accessNotConfigured", "API"],
  [403, "UserProjectAccountProblem", "billing"],
  [403, "insufficientPermissions", "roles/storage.objectUser"],
  [403, "insufficientPermissions", "access scope"],
  [403, "countryBlocked", "country"],
  [403, "sslRequired", "https://"],
  [400, "userProjectMissing", "Requester Pays"],
  [400, "cloudKmsDisabledKey", "Enable the bucket's key"],
])("the remedy for Google's %d %s names %s", (status, reason, remedy) => {
  const text = JSON.stringify({ error: { errors: [{ reason }], message: "no" } });
  expect(judgeGcsAnswer({ ...deny(text), status }).remedy).toContain(remedy);
});

function judgeOss(status: number, code: string, message = ""): Verdict {
  const place = { bucket: "b", region: "cn-hangzhou", endpoint: "https://oss.invalid" } as OssBucket;
  const dialect = new OssDialect(place, () => Promise.reject(new Error("unused")), new SystemClock());
  return dialect.judge({ ...deny(toXml(code, message)), status });
}

test.each([
  ["UserDisable", "", "disabled the account"],
  ["AbnormalBucketOwnerStatus", "", "disabled the account"],
  ["BucketDisable", "", "disabled the bucket for security"],
  ["InDebt", "", "overdue"],
  ["InDebtOverdue", "", "overdue"],
  ["UbsmsInvalidBid", "", "Activate KMS"],
  ["AccessDenied", "This request is forbidden by kms", "KMS key"],
  ["AccessDenied", "Access denied by VPC endpoint policy", "VPC endpoint"],
  ["AccessDenied", "Access denied by bucket policy", "bucket policy"],
  ["AccessDenied", "You are denied by bucket referer policy", "Referer"],
])("OSS's %s %s has its own remedy", (code, message, remedy) => {
  expect(judgeOss(403, code, message).remedy).toContain(remedy);
});

test.each([
  [403, "AccessKeyIdAndSecurityTokenNotMatch", "credentials-refused"],
  [400, "IncompleteBody", "store-unavailable"],
] as const)("OSS's %d %s is %s", (status, code, meaning) => {
  expect(judgeOss(status, code).meaning).toBe(meaning);
});
