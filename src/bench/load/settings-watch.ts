/** Asks the leaders for the topic's retention settings. Anybody can change them during a run, and each broker has defaults of its own. */
import { keepTrouble } from "../../base/trouble.ts";
import { describeConfigs, topicResource } from "../../client/admin/configs.ts";
import { expectNone } from "../../client/client-troubles.ts";
import { findDescribedValue } from "../../config/topic-settings.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { Retention } from "../check/retention.ts";
import { type LeaderConnection, LeaderConnections } from "./leader-connections.ts";
import type { Leaders } from "./leaders.ts";

const EVERY_MS = 1_000;
const NAMES = ["retention.ms", "retention.bytes", "cleanup.policy"];

export class SettingsWatch {
  readonly #leaders: Leaders;
  readonly #retention: Retention;
  readonly #connections: LeaderConnections;
  #nextMs = 0;

  constructor(leaders: Leaders, retention: Retention, signal: AbortSignal) {
    this.#leaders = leaders;
    this.#retention = retention;
    this.#connections = new LeaderConnections(
      leaders,
      () => this.#askAll(),
      () => {},
    );
    signal.addEventListener("abort", () => this.#connections.close(), { once: true });
  }

  tick(): void {
    const nowMs = this.#leaders.options.clock.monotonicMs();
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + EVERY_MS;
    this.#connections.tick();
    this.#askAll();
  }

  /**
   * Checks that the topic's retention settings explain why the leader reports the log start offset `start`. Returns false if the settings
   * had to be read from the leader and that failed. The caller then retries later.
   */
  async judgeStart(leader: LeaderConnection, partition: number, start: number): Promise<boolean> {
    if (!this.#retention.explains(partition, start) && !(await this.#ask(leader))) return false;
    this.#retention.judge(partition, start);
    return true;
  }

  #askAll(): void {
    if (this.#retention.unknownReason !== undefined) return;
    for (const nodeId of this.#leaders.listNodeIds()) {
      const leader = this.#connections.tryGet(nodeId);
      if (leader?.openRequests === 0) void this.#ask(leader);
    }
  }

  /**
   * Reads the topic's retention settings from one leader. Returns false if that failed and a retry may help. A denied request is never
   * retried, because the broker would log each denial.
   */
  async #ask(leader: LeaderConnection): Promise<boolean> {
    if (this.#retention.unknownReason !== undefined) return true;
    const { title, resourceType, resourceName } = topicResource(this.#leaders.topic);
    leader.openRequests++;
    try {
      const [result] = await describeConfigs(leader.connection, resourceType, [resourceName], NAMES);
      if (result === undefined || result.errorCode === ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION) return false;
      expectNone(result.errorCode, title);
      const retentionMs = findDescribedValue(result.configs, "retention.ms");
      const retentionBytes = findDescribedValue(result.configs, "retention.bytes");
      const policies = findDescribedValue(result.configs, "cleanup.policy");
      if (retentionMs === undefined || retentionBytes === undefined || policies === undefined) {
        this.#retention.unknownReason = `the server does not report all of ${NAMES.join(", ")}`;
        return true;
      }
      const settings = { retentionMs, retentionBytes, isDeleted: policies.includes("delete"), isCompacted: policies.includes("compact") };
      const nodeIds = this.#leaders.listNodeIds();
      this.#retention.take(leader.nodeId, settings, (nodeId) => nodeIds.has(nodeId));
      return true;
    } catch (error) {
      const { retryable, code, message } = keepTrouble(error);
      if (retryable || code === "unknown-server-error") return false;
      this.#retention.unknownReason = message;
      return true;
    } finally {
      leader.openRequests--;
    }
  }
}
