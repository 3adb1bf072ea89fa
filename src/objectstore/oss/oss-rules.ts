/** Checks the lifecycle rules, the versioning and the redundancy of an OSS bucket, for `weir doctor`. */
import type { Clock } from "../../base/clock.ts";
import type { JsonObject } from "../../base/text/json.ts";
import { messageOf } from "../../base/trouble.ts";
import { readText } from "../http/exchange.ts";
import { sendRequest } from "../http/send-request.ts";
import type { LifecycleRule, RuleReader, StoreFinding, StoreUse } from "../kinds/store-kind.ts";
import type { OssDialect } from "./oss-dialect.ts";
import { VERSIONING_REMEDY } from "./oss-store.ts";
import { findText, listChildren, tryParseDocument } from "./oss-xml.ts";

const TIMEOUT_MS = 10_000;
/**
 * The number of brokers above which `weir doctor` warns about an OSS bucket's request rate. OSS slows down above 1,000 create-if-absent
 * PUTs a second, and a busy broker makes 40 a second.
 */
const MAX_BROKERS = 20;

type Judged = Omit<StoreFinding, "check">;

export class OssRules implements RuleReader {
  readonly #dialect: OssDialect;
  readonly #clock: Clock;

  constructor(dialect: OssDialect, clock: Clock) {
    this.#dialect = dialect;
    this.#clock = clock;
  }

  async readLifecycleRules(): Promise<readonly LifecycleRule[]> {
    return listChildren(await this.#read("lifecycle", "LifecycleConfiguration"), "Rule").map((rule) => ({
      id: findText(rule, "ID") || "a rule without id",
      prefix: findText(rule, "Prefix") ?? "",
      isEnabled: findText(rule, "Status") === "Enabled",
      harms: doesHarm(rule),
    }));
  }

  /**
   * Returns whether the bucket's versioning is enabled or suspended. In both states, OSS lets a create-if-absent PUT overwrite an object.
   */
  async readIsVersioned(): Promise<boolean> {
    return findText(await this.#read("versioning", "VersioningConfiguration"), "Status") !== undefined;
  }

  async inspect({ brokers, isForTables = false }: StoreUse): Promise<readonly StoreFinding[]> {
    const findings = await Promise.all([
      ...(isForTables ? [] : [find("versioning", "oss:GetBucketVersioning", () => this.#judgeVersioning())]),
      find("redundancy", "oss:GetBucketInfo", () => this.#judgeRedundancy()),
    ]);
    if (isForTables || brokers <= MAX_BROKERS) return findings;
    const detail = `${brokers} busy brokers come near the 1,000 guarded creates a second above which OSS slows down`;
    return [
      ...findings,
      {
        check: "request rate",
        verdict: "warning",
        detail,
        remedy: "use fewer and larger brokers, or ask Alibaba Cloud for a higher limit",
      },
    ];
  }

  async #judgeVersioning(): Promise<Judged> {
    if (!(await this.readIsVersioned())) return { verdict: "ok", detail: "the bucket has never had it", remedy: null };
    return { verdict: "failed", detail: "it is enabled or suspended, so OSS lets a key be created twice", remedy: VERSIONING_REMEDY };
  }

  async #judgeRedundancy(): Promise<Judged> {
    const type = findText(listChildren(await this.#read("bucketInfo", "BucketInfo"), "Bucket")[0], "DataRedundancyType");
    if (type === "ZRS") return { verdict: "ok", detail: "ZRS: objects survive the loss of a zone", remedy: null };
    if (type !== "LRS") throw new Error("the response names neither ZRS nor LRS");
    return { verdict: "warning", detail: "LRS: objects are in one zone, and are lost with it", remedy: "convert the bucket to ZRS" };
  }

  async #read(resource: string, root: string): Promise<JsonObject> {
    const dialect = this.#dialect;
    const request = dialect.authorize(dialect.toBucketGet({ [resource]: "" }), await dialect.askCredentials(), this.#clock.wallMs());
    const { status, body } = await sendRequest(request, undefined, AbortSignal.timeout(TIMEOUT_MS));
    const text = await readText(body);
    const document = status === 200 ? tryParseDocument(text, root) : undefined;
    if (document !== undefined) return document;
    const code = findText(tryParseDocument(text, "Error"), "Code");
    if (code === "NoSuchLifecycle") return {};
    throw new Error(`HTTP ${status} ${code ?? "without a document of OSS"}`);
  }
}

async function find(check: string, permission: string, judge: () => Promise<Judged>): Promise<StoreFinding> {
  try {
    return { check, ...(await judge()) };
  } catch (error) {
    return {
      check,
      verdict: "unknown",
      detail: `cannot read it: ${messageOf(error)}`,
      remedy: `allow ${permission} so that it can be checked`,
    };
  }
}

/**
 * Returns whether a lifecycle rule can delete or archive Weir's objects. A rule for tags cannot, because Weir sets no tags. A transition to
 * the storage class IA is harmless, because such objects can be read at once.
 */
function doesHarm(rule: JsonObject): boolean {
  if (rule.Tag !== undefined) return false;
  const expires = listChildren(rule, "Expiration").some(
    ({ Days, CreatedBeforeDate, Date: day }) => (Days ?? CreatedBeforeDate ?? day) !== undefined,
  );
  return expires || listChildren(rule, "Transition").some((transition) => findText(transition, "StorageClass") !== "IA");
}
