/**
 * What the rejections of Cloud Storage's JSON API mean. The status alone often misleads:
 *
 * - 404 is also the response for a missing bucket.
 * - 412 is also the response when an organization policy forbids a write.
 * - 403 is also the response for a rate limit, a retention policy and a closed billing account.
 * - Google does not promise that a write with the response 503 was not applied. So the outcome of such a create is unknown.
 */
import { isObject, tryParseJson } from "../../base/text/json.ts";
import type { HttpAnswer, Meaning, Verdict } from "../http/dialect.ts";
import type { StoreTroubleCode } from "../troubles.ts";

const GRANT_ROLE = "Grant the broker's service account roles/storage.objectUser on the bucket.";
const WIDEN_SCOPE = "Give the machine or node pool the access scope cloud-platform. The default scopes only read Cloud Storage.";

export const GCS_REMEDIES: Partial<Record<StoreTroubleCode, string>> = {
  "store-access-denied": GRANT_ROLE,
  "store-no-bucket": "Create the bucket with `gcloud storage buckets create`, or correct its name.",
  "store-credentials-expired": "Check that the service account and its key are enabled. A new key file needs no restart.",
};

const SLOW_DOWN = "Cloud Storage raises a bucket's limit of about 1,000 writes a second within minutes. Requests are retried.";

/** The known causes of errors. The first entry whose pattern matches "STATUS REASON MESSAGE" applies. */
const CAUSES: readonly (readonly [pattern: RegExp, meaning: Meaning, remedy?: string])[] = [
  [/^404 \S* No such object: /, "missing"],
  [/^404 \S* The specified bucket does not exist/, "store-no-bucket"],
  [/^404 /, "perhaps-missing"],
  [/^401 /, "credentials-refused"],
  [/^409 /, "store-conflict"],
  [/^429 |^403 (?:user)?rateLimitExceeded /i, "store-unavailable", SLOW_DOWN],
  [/^403 (?:quotaExceeded|dailyLimitExceeded) /, "store-access-denied", "Raise the project's quota that this line names."],
  [/^403 accessNotConfigured /, "store-access-denied", "Enable the Cloud Storage API in the project that this line names."],
  [/^400 \S* Provided (?:CRC32C|MD5)/, "store-checksum-mismatch"],
  [/^403 countryBlocked /, "store-access-denied", "Run the brokers in a country that Google Cloud serves."],
  [/^403 sslRequired /, "store-redirected", "Use an https:// endpoint."],
  [
    /^403 UserProjectAccountProblem /i,
    "store-access-denied",
    "Check the billing account of the bucket's project, and of userProject if the URL has one.",
  ],
  [
    /^400 (?:userProjectMissing |.*requester pays)/i,
    "store-access-denied",
    "Add ?userProject=PROJECT to the URL, or turn off Requester Pays for the bucket.",
  ],
  [
    /^40[03] .*(?:serviceusage\.services\.use|user ?project)/i,
    "store-access-denied",
    "Check userProject in the URL, and grant the broker roles/serviceusage.serviceUsageConsumer on that project.",
  ],
  [/^403 .*(?:scope\(s\)|authentication scopes)/, "store-access-denied", WIDEN_SCOPE],
  // Google returns "insufficientPermissions" both when the machine lacks an OAuth access scope and when the service account lacks an IAM
  // role. So the advice in the error covers both.
  [/^403 insufficientPermissions /, "store-access-denied", `${GRANT_ROLE} ${WIDEN_SCOPE}`],
  [
    /^403 (?:retentionPolicyNotMet|objectUnderActiveHold|.*(?:retention policy|under active \S+ hold))/,
    "store-access-denied",
    "Use a bucket without a retention policy and without holds, because Weir replaces and deletes its objects.",
  ],
  [/^403 (?:accountDisabled |.*billing account)/, "store-access-denied", "Link the bucket's project to an open billing account."],
  [
    /^403 .*(?:vpcServiceControls|prohibited by organization's policy)/,
    "store-access-denied",
    "Run the brokers inside the bucket's VPC Service Controls perimeter, or add an ingress rule for them.",
  ],
  [
    /^40[03] (?:cloudKms|.*Cloud KMS)/,
    "store-access-denied",
    "Enable the bucket's key, and grant the Cloud Storage service agent roles/cloudkms.cryptoKeyEncrypterDecrypter on it.",
  ],
  [/^412 orgPolicy/, "store-access-denied", "Change the bucket or the credentials so that it meets the organization policy in this line."],
];

export function judgeGcsAnswer({ operation, status, text }: HttpAnswer): Verdict {
  const { reason, message } = parseError(text);
  const said = reason === "" ? message : `${reason}: ${message}`;
  const isCreate = operation === "createOnce";
  // A 412 for a create-if-absent upload means that the object exists. Google confirms that with the reason "conditionNotMet". The Cloud
  // Storage emulator does not send that reason, so its message is matched instead.
  if (isCreate && status === 412 && (reason === "conditionNotMet" || /^precondition failed$/i.test(message))) return { meaning: "exists" };
  if ([410, 499, 503].includes(status)) return { meaning: isCreate ? "store-outcome-unknown" : "store-unavailable", said };
  const [, meaning, remedy] = CAUSES.find(([pattern]) => pattern.test(`${status} ${reason} ${message}`)) ?? [];
  return { meaning, said, remedy };
}

/** Returns whether the bucket is throttling writes. Reads have a separate limit. */
export function isThrottled({ operation, status }: HttpAnswer, { remedy }: Verdict): boolean {
  return ["createOnce", "put", "delete"].includes(operation) && (status === 503 || remedy === SLOW_DOWN);
}

/** Extracts the reason and the message from an error response. The body is JSON, except that a failed download returns plain text. */
function parseError(text: string): { reason: string; message: string } {
  const answer = tryParseJson(text);
  if (!isObject(answer) || !isObject(answer.error)) return { reason: "", message: text.trim().slice(0, 1_000) };
  const { errors, message = "" } = answer.error;
  const reason: unknown = Array.isArray(errors) ? errors[0]?.reason : undefined;
  return {
    reason: typeof reason === "string" && /^\w+$/.test(reason) ? reason : "",
    message: typeof message === "string" ? message.slice(0, 1_000) : "",
  };
}
