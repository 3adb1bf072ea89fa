/** The bucket's lifecycle rules, for `weir doctor`: a broker never reads them and needs no permission for it. */
import { GetBucketLifecycleConfigurationCommand, type LifecycleRule as LifecycleRuleOutput } from "@aws-sdk/client-s3";
import { CallTimeout } from "../../base/call-timeout.ts";
import type { Clock } from "../../base/clock.ts";
import type { ObjectStoreConfig } from "../../config/config.ts";
import { askChain, makeS3Client } from "./s3-client.ts";

const TIMEOUT_MS = 10_000;

export interface LifecycleRule {
  readonly id: string;
  readonly prefix: string;
  readonly isEnabled: boolean;
  /** Removes objects, or moves them where a GET does not reach them at once. */
  readonly harms: boolean;
}

/** Rejects with the SDK's error; no rules at all is an answer. */
export async function readLifecycleRules(
  config: Extract<ObjectStoreConfig, { kind: "s3" }>,
  clock: Clock,
): Promise<readonly LifecycleRule[]> {
  const client = makeS3Client(config, askChain());
  const timeout = new CallTimeout(clock, TIMEOUT_MS, undefined);
  try {
    const command = new GetBucketLifecycleConfigurationCommand({ Bucket: config.bucket });
    const answer = await client.send(command, { abortSignal: timeout.signal });
    return (answer.Rules ?? []).map((rule) => ({
      id: rule.ID ?? "a rule without id",
      prefix: rule.Filter?.Prefix ?? rule.Filter?.And?.Prefix ?? rule.Prefix ?? "",
      isEnabled: rule.Status === "Enabled",
      harms: doesHarm(rule),
    }));
  } catch (error) {
    if (error instanceof Error && error.name === "NoSuchLifecycleConfiguration") return [];
    throw error;
  } finally {
    timeout.dispose();
    client.destroy();
  }
}

/**
 * Versions that are not current, markers of deletions and uploads that were given up are nothing that Weir reads, and objects with tags are
 * none of ours.
 */
function doesHarm({ Filter, Expiration, Transitions = [] }: LifecycleRuleOutput): boolean {
  if (Filter?.Tag !== undefined || (Filter?.And?.Tags ?? []).length > 0) return false;
  const expires = Expiration?.Days !== undefined || Expiration?.Date !== undefined;
  return expires || Transitions.some(({ StorageClass }) => /GLACIER|DEEP_ARCHIVE/.test(StorageClass ?? ""));
}
