/** Checks a Cloud Storage bucket for `weir doctor`: lifecycle rules, versioning, soft delete, retention and the storage class. */
import type { Clock } from "../../base/clock.ts";
import type { Environment } from "../../base/system/process-environment.ts";
import { isObject, type JsonObject, tryParseJson } from "../../base/text/json.ts";
import { messageOf } from "../../base/trouble.ts";
import type { LifecycleRule, RuleReader, StoreFinding, StoreUse } from "../kinds/store-kind.ts";
import type { GcsBucket } from "./gcs-bucket.ts";
import { toGcsUrl } from "./gcs-dialect.ts";
import { judgeGcsAnswer } from "./gcs-errors.ts";
import { askToken, findTokenSource } from "./gcs-tokens.ts";
import { quoteService, sendForToken } from "./token-requests.ts";

/**
 * The number of busy brokers that a new Cloud Storage bucket can serve before Google scales it up. A new bucket allows about 1,000 writes a
 * second, and a busy broker makes 40 a second, including deletions.
 */
const BROKERS_AT_FIRST = 20;
const DAY_SECONDS = 86_400;
/**
 * A bucket lifecycle rule with one of these conditions cannot delete an object that Weir still uses. The conditions match only noncurrent
 * versions, or objects with the metadata field `customTime`, which Weir never sets.
 */
const SPARING_CONDITIONS = ["daysSinceNoncurrentTime", "noncurrentTimeBefore", "daysSinceCustomTime", "customTimeBefore"];
/**
 * The lifecycle rule conditions that every noncurrent object version meets sooner or later. A delete rule with only these conditions is
 * sure to clean up the old versions in a versioned bucket.
 */
const PASSING_CONDITIONS = ["age", "daysSinceNoncurrentTime", "isLive", "matchesPrefix"];

const toObject = (value: unknown): JsonObject => (isObject(value) ? value : {});
const toList = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
const ok = (check: string, detail: string): StoreFinding => ({ check, verdict: "ok", detail, remedy: null });

export class GcsRuleReader implements RuleReader {
  readonly #named: GcsBucket;
  readonly #clock: Clock;
  readonly #environment: Environment;
  #bucket: Promise<JsonObject> | undefined;

  constructor(named: GcsBucket, clock: Clock, environment: Environment) {
    this.#named = named;
    this.#clock = clock;
    this.#environment = environment;
  }

  async readLifecycleRules(): Promise<readonly LifecycleRule[]> {
    return toList(toObject((await this.#read()).lifecycle).rule).flatMap((rule, index) => toRules(toObject(rule), `rule ${index + 1}`));
  }

  async readIsVersioned(): Promise<boolean> {
    return toObject((await this.#read()).versioning).enabled === true;
  }

  /** Returns the findings of `weir doctor` about soft delete, retention, the storage class and the write rate (`StorePlace.inspect`). */
  async inspect(use: StoreUse): Promise<readonly StoreFinding[]> {
    const update = `gcloud storage buckets update gs://${this.#named.bucket}`;
    const settings = await this.#read().then(
      (bucket) => [judgeSoftDelete(bucket, use, update), judgeRetention(bucket, update), judgeClass(bucket, update)],
      (error: unknown): StoreFinding[] => {
        const detail = `cannot read soft delete, retention and the storage class: ${messageOf(error)}`;
        return [{ check: "bucket settings", verdict: "unknown", detail, remedy: "allow storage.buckets.get so that they can be checked" }];
      },
    );
    return [...settings, ...judgeWriteRate(use)];
  }

  #read(): Promise<JsonObject> {
    this.#bucket ??= this.#ask();
    return this.#bucket;
  }

  async #ask(): Promise<JsonObject> {
    const source = findTokenSource(this.#named, this.#environment);
    const headers = source === undefined ? {} : { authorization: `Bearer ${(await askToken(source, this.#clock)).token}` };
    const { status, text } = await sendForToken(toGcsUrl(this.#named, "", { prettyPrint: "false" }), "GET", headers);
    const bucket = toObject(tryParseJson(text));
    if (status === 200 && bucket.name === this.#named.bucket) return bucket;
    throw new Error(
      `HTTP ${status} ${quoteService(judgeGcsAnswer({ operation: "head", status, headers: new Headers(), text }).said ?? "")}`,
    );
  }
}

/**
 * Converts a Cloud Storage lifecycle rule to one `LifecycleRule` for each of its prefixes. A rule that changes the storage class counts as
 * harmless, because every class can be read without delay.
 */
function toRules(rule: JsonObject, id: string): LifecycleRule[] {
  const condition = toObject(rule.condition);
  const { isLive, numNewerVersions = 0, age = 0, daysSinceNoncurrentTime = 0 } = condition;
  const deletes = toObject(rule.action).type === "Delete";
  const sparesLive = isLive === false || Number(numNewerVersions) > 0 || SPARING_CONDITIONS.some((name) => name in condition);
  const removesVersions = deletes && isLive !== true && Object.keys(condition).every((name) => PASSING_CONDITIONS.includes(name));
  const keepsVersionsDays = removesVersions ? Math.max(Number(age), Number(daysSinceNoncurrentTime)) : undefined;
  const prefixes = toList(condition.matchesPrefix).map(String);
  const harms = deletes && !sparesLive;
  return (prefixes.length === 0 ? [""] : prefixes).map((prefix) => ({ id, prefix, isEnabled: true, harms, keepsVersionsDays }));
}

function judgeSoftDelete(bucket: JsonObject, { hasShortLivedObjects }: StoreUse, update: string): StoreFinding {
  const check = "soft delete";
  const days = Math.ceil(Number(toObject(bucket.softDeletePolicy).retentionDurationSeconds ?? 0) / DAY_SECONDS);
  if (days === 0) return ok(check, "deleted objects are not kept");
  const what = hasShortLivedObjects
    ? "each WAL object and relay object, and each object that was merged"
    : "each object that was merged or has expired";
  const detail = `the bucket keeps and bills deleted objects for ${days} days: ${what}`;
  return { check, verdict: "warning", detail, remedy: `run ${update} --clear-soft-delete` };
}

function judgeRetention(bucket: JsonObject, update: string): StoreFinding {
  const check = "retention policy";
  const { retentionPeriod, isLocked } = toObject(bucket.retentionPolicy);
  if (Number(retentionPeriod) > 0) {
    const remedy = isLocked === true ? "use another bucket, because the policy is locked" : `run ${update} --clear-retention-period`;
    return { check, verdict: "failed", detail: `no object can be replaced or deleted for ${retentionPeriod} s`, remedy };
  }
  if (bucket.defaultEventBasedHold !== true) return ok(check, "objects can be deleted at any time");
  const detail = "each new object gets a hold, and cannot be replaced or deleted";
  return { check, verdict: "failed", detail, remedy: `run ${update} --no-default-event-based-hold` };
}

function judgeClass({ storageClass = "STANDARD" }: JsonObject, update: string): StoreFinding {
  const check = "storage class";
  if (!/^(?:NEARLINE|COLDLINE|ARCHIVE)$/.test(String(storageClass))) return ok(check, String(storageClass));
  const detail = `${storageClass} bills each object for at least 30 days, and each byte that is read`;
  return { check, verdict: "warning", detail, remedy: `run ${update} --default-storage-class=STANDARD` };
}

function judgeWriteRate({ brokers }: StoreUse): StoreFinding[] {
  if (brokers <= BROKERS_AT_FIRST) return [];
  const detail = `a bucket takes about 1,000 writes a second at first, and ${brokers} busy brokers make up to ${40 * brokers}`;
  const remedy = "let the load at most double in 20 minutes, or give groups of brokers their own buckets in wal";
  return [{ check: "write rate", verdict: "warning", detail, remedy }];
}
