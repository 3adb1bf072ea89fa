/** Reads the lifecycle rules and the versioning state of an S3 bucket, for `weir doctor`. */
import {
  GetBucketLifecycleConfigurationCommand,
  GetBucketVersioningCommand,
  type LifecycleRule as LifecycleRuleOutput,
  type S3Client,
} from "@aws-sdk/client-s3";
import type { Clock } from "../../base/clock.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import { endingWith } from "../http/store-calls.ts";
import type { LifecycleRule, RuleReader } from "../kinds/store-kind.ts";
import { AwsChain } from "./aws-chain.ts";
import type { S3Bucket } from "./s3-bucket.ts";
import { makeS3Client } from "./s3-client.ts";
import type { Credentials } from "./s3-credentials.ts";

const TIMEOUT_MS = 10_000;

export class S3RuleReader implements RuleReader {
  readonly #bucket: S3Bucket;
  readonly #clock: Clock;
  readonly #credentials: Credentials | undefined;

  /** Without `credentials`, the AWS default credential chain is used. */
  constructor(bucket: S3Bucket, clock: Clock, credentials?: Credentials) {
    this.#bucket = bucket;
    this.#credentials = credentials;
    this.#clock = clock;
  }

  async readLifecycleRules(): Promise<readonly LifecycleRule[]> {
    const command = new GetBucketLifecycleConfigurationCommand({ Bucket: this.#bucket.bucket });
    try {
      const answer = await this.#ask((client, abortSignal) => client.send(command, { abortSignal }));
      return (answer.Rules ?? []).map((rule) => ({
        id: rule.ID ?? "a rule without id",
        prefix: rule.Filter?.Prefix ?? rule.Filter?.And?.Prefix ?? rule.Prefix ?? "",
        isEnabled: rule.Status === "Enabled",
        harms: doesHarm(rule),
        keepsVersionsDays: findVersionDays(rule),
      }));
    } catch (error) {
      if (error instanceof Error && error.name === "NoSuchLifecycleConfiguration") return [];
      throw error;
    }
  }

  async readIsVersioned(): Promise<boolean> {
    const command = new GetBucketVersioningCommand({ Bucket: this.#bucket.bucket });
    const answer = await this.#ask((client, abortSignal) => client.send(command, { abortSignal }));
    return answer.Status === "Enabled";
  }

  async #ask<T>(send: (client: S3Client, signal: AbortSignal) => Promise<T>): Promise<T> {
    const client = makeS3Client(this.#bucket, (context) => new AwsChain(this.#credentials).ask(context));
    const timeout = new CallTimeout(this.#clock, TIMEOUT_MS, undefined);
    try {
      return await endingWith(timeout.signal, send(client, timeout.signal));
    } finally {
      timeout.dispose();
      client.destroy();
    }
  }
}

/**
 * In a versioned bucket, a deleted WAL object leaves a noncurrent version behind. This returns the number of days after which the lifecycle
 * rule removes that version, or undefined if it may never do so. There are two such cases. A rule that filters by tag or size may not match
 * the object. And a rule that keeps the newest noncurrent versions keeps this one, because a WAL object has only one version.
 */
function findVersionDays({ Filter, NoncurrentVersionExpiration: expiration }: LifecycleRuleOutput): number | undefined {
  const { Tag, Tags = [], ObjectSizeGreaterThan, ObjectSizeLessThan } = { ...Filter, ...Filter?.And };
  const isNarrowed = Tag !== undefined || Tags.length > 0 || (ObjectSizeGreaterThan ?? 0) > 0 || ObjectSizeLessThan !== undefined;
  return isNarrowed || (expiration?.NewerNoncurrentVersions ?? 0) > 0 ? undefined : expiration?.NoncurrentDays;
}

/**
 * Returns whether a lifecycle rule can delete or archive Weir's objects. Rules for noncurrent versions, delete markers, aborted uploads or
 * tags cannot, because Weir uses none of these. A transition to GLACIER_IR is harmless, because a GET reads that class without delay.
 */
function doesHarm({ Filter, Expiration, Transitions = [] }: LifecycleRuleOutput): boolean {
  if (Filter?.Tag !== undefined || (Filter?.And?.Tags ?? []).length > 0) return false;
  const expires = Expiration?.Days !== undefined || Expiration?.Date !== undefined;
  return expires || Transitions.some(({ StorageClass }) => /^(?:GLACIER|DEEP_ARCHIVE)$/.test(StorageClass ?? ""));
}
