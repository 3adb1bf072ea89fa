/** Rejections that share a status have different causes, and each needs its own remedy. */
import { expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import type { Trouble } from "../../../src/base/trouble.ts";
import { judgeAnswer } from "../../../src/objectstore/azure/azure-answers.ts";
import { judgeGcsAnswer } from "../../../src/objectstore/gcs/gcs-errors.ts";
import type { HttpAnswer } from "../../../src/objectstore/http/dialect.ts";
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
  // After a 500 the object may exist, whatever the code is.
  [500, "QuotaExceeded", "", "store-outcome-unknown", "reads the object"],
])("S3's %d %s %s is %s", (status, name, message, code, remedy) => {
  const error = toServiceError({ status, reason: "", body: Buffer.from(toXml(name, message)) });
  const trouble = classifyS3Error({ ...CALL, error, sent: true, timedOut: false, aborted: false }) as Trouble;
  expect(trouble.code).toBe(code);
  expect(trouble.remedy).toContain(remedy);
});

test("a locked key of a bulk deletion is not blamed on permissions", () => {
  const context = { ...CALL, operation: "delete", detail: "AccessDenied: protected by object lock" };
  expect(classifyKeyError("AccessDenied", context).remedy).toContain("locked");
});

test.each([
  ["InsufficientAccountPermissions", "subscription"],
  ["AuthorizationSourceIPMismatch", "addresses"],
  ["KeyVaultEncryptionKeyNotFound", "Key Vault"],
])("Azure's %s has its own remedy", (code, remedy) => {
  expect(judgeAnswer(deny(toXml(code))).remedy).toContain(remedy);
});

test.each([
  ["quotaExceeded", "quota"],
  ["accessNotConfigured", "API"],
])("Google's %s has its own remedy", (reason, remedy) => {
  expect(judgeGcsAnswer(deny(JSON.stringify({ error: { errors: [{ reason }], message: "no" } }))).remedy).toContain(remedy);
});

test.each(["UserDisable", "BucketDisable"])("OSS's %s has its own remedy", (code) => {
  const place = { bucket: "b", region: "cn-hangzhou", endpoint: "https://oss.invalid" } as OssBucket;
  const dialect = new OssDialect(place, () => Promise.reject(new Error("unused")), new SystemClock());
  expect(dialect.judge(deny(toXml(code))).remedy).toContain("disabled");
});
