/**
 * Warns when brokers have different keys for delegation tokens, because they then reject each other's tokens. Each stores a fingerprint of
 * its `delegation.token.secret.key` in the metadata log, and compares it with those of the others when it starts.
 */
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { isRunning } from "../metadata/broker-status.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { TOKEN_KEY_NOTES } from "../metadata/maps/broker-notes.ts";
import type { TokenStore } from "../security/token-store.ts";
import type { Logger } from "../telemetry/telemetry.ts";

/**
 * The time that a broker gets to store the fingerprint of its delegation token key after it has registered. Until then it looks like a
 * broker without a key.
 */
const MARK_WITHIN_MS = 5_000;

export interface TokenKeysOptions {
  readonly metadata: ClusterMetadata;
  readonly tokens: TokenStore;
  readonly nodeId: number;
  readonly clock: Pick<Clock, "sleep">;
  readonly logger: Logger;
  readonly deadlineMs: number;
}

export async function compareTokenKeys({ metadata, tokens, nodeId, clock, logger, deadlineMs }: TokenKeysOptions): Promise<void> {
  const mark = await tokens.markKey(metadata.image.clusterId);
  const markOf = (id: number): string | undefined => TOKEN_KEY_NOTES.get(metadata.image, id);
  const former = markOf(nodeId);
  try {
    // Store this broker's key fingerprint before comparing it. If two brokers start at once, at least one then sees the other's
    // fingerprint.
    if (former !== mark) await metadata.alterConfigs(TOKEN_KEY_NOTES.planChanges(metadata.image, [[nodeId, mark]]), deadlineMs);
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    logger.warn("token.key-unknown", `delegation.token.secret.key could not be compared with that of the other brokers: ${error.message}`);
    return;
  }
  const differs = (id: number): boolean => id !== nodeId && markOf(id) !== mark;
  const suspected = listRunning(metadata).filter(differs);
  if (suspected.some((id) => markOf(id) === undefined)) await clock.sleep(MARK_WITHIN_MS);
  const others = listRunning(metadata).filter((id) => suspected.includes(id) && differs(id));
  const issued = [...tokens.list()].length;
  if (others.length > 0) {
    const message =
      "delegation.token.secret.key is not the same on all brokers: tokens of one broker are rejected by others. Set the same key everywhere";
    logger.warn("token.key-differs", message, {
      brokers: others.sort((left, right) => left - right).join(","),
      isSetHere: tokens.isEnabled,
    });
  } else if (former !== undefined && former !== mark && issued > 0) {
    const message = "delegation.token.secret.key was changed: clients cannot authenticate with the tokens that were issued before";
    logger.warn("token.key-changed", message, { tokens: issued });
  }
}

function listRunning({ image }: ClusterMetadata): readonly number[] {
  return image.brokers().flatMap((broker) => (!isRunning(broker) ? [] : [broker.nodeId]));
}
