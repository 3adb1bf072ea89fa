/**
 * Handles a schema registry request at the leader of `_schemas`. While that topic does not exist, any broker responds from an empty
 * registry. The first change that would succeed creates it.
 */
import { AssertionFailure } from "../../base/assert.ts";
import { stackOf, Trouble } from "../../base/trouble.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { ShardSet } from "../../coordinator/shard-set.ts";
import { countUnreadable, reportUnreadable } from "../../coordinator/unreadable-records.ts";
import type { NewTopic } from "../../metadata/cluster-metadata.ts";
import { REGISTRY_SETTING } from "../../metadata/registry-notes.ts";
import { answerError, RegistryErrorCodes } from "../../protocol/registry-request.ts";
import type { SchemaDecoder } from "../../schema/schema-decoder.ts";
import { answerConfirmed } from "../../storage/wal/confirmations.ts";
import { notNow, RegistryError } from "../registry-error.ts";
import type { RegistryOptions } from "../registry-options.ts";
import { answerRequest } from "../routes/routes.ts";
import { RegistryState } from "../state/registry-state.ts";
import type { RegistryStore } from "../state/registry-store.ts";
import type { RegistryCall, RegistryReply } from "./registry-call.ts";
import { RegistryShard } from "./registry-shard.ts";

const TOPIC: NewTopic = {
  name: SCHEMAS_TOPIC,
  partitionCount: 1,
  replicationFactor: 1,
  configs: new Map([
    ["cleanup.policy", "compact"],
    [REGISTRY_SETTING, "true"],
  ]),
};

export class Owner {
  readonly #options: RegistryOptions;
  readonly #shards: ShardSet<RegistryShard>;

  constructor(options: RegistryOptions) {
    const { logger, metrics } = options;
    this.#options = options;
    const count = countUnreadable(metrics, SCHEMAS_TOPIC);
    const setAside = reportUnreadable({ event: "registry.record-unreadable", partition: 0, logger, count });
    this.#shards = new ShardSet({
      ...options,
      topicName: SCHEMAS_TOPIC,
      describeTopic: () => TOPIC,
      createShard: (log) => new RegistryShard(options, log, setAside),
      onLoaded: () => {},
      onUnloaded: (_shard, reason) => logger.info("registry.unloaded", "this broker no longer serves the schema registry", { reason }),
      onOpenFailed: (_partition, message) =>
        logger.warn("registry.load-waits", `the schema registry cannot open its topic yet: ${message}`),
      onTopicNotCreated: (message) => logger.warn("registry.topic-not-created", `the schema registry cannot create its topic: ${message}`),
    });
  }

  get versionCount(): number {
    return [...this.#shards.all()][0]?.versionCount ?? 0;
  }

  /** Handles one registry request as the leader of `_schemas`. Rejects with a Trouble. */
  async answer(call: RegistryCall): Promise<RegistryReply> {
    const { clock, confirmations } = this.#options;
    const deadlineMs = clock.monotonicMs() + call.withinMs;
    const route = async () => {
      const shard = await this.#shards.shardAt(0);
      if (typeof shard === "string") throw notNow(`${SCHEMAS_TOPIC} is not open on broker ${this.#options.config.nodeId}`);
      return { purges: shard.purges, ...(await this.#route(call, () => shard.open(deadlineMs))) };
    };
    // Before responding, confirm that this broker has not been failed over. If it has, its registry state could be outdated.
    // A successful look-up by id skips that check, and is recognized by the `subject` in its result. An id always means the same schema, so
    // even a former leader answers such a look-up correctly.
    const routed = confirmations === undefined ? route() : answerConfirmed(confirmations, route, ({ subject }) => subject !== undefined);
    const { subject, purges, ...answer } = await routed;
    return subject === undefined || purges === undefined ? answer : { ...answer, lasting: { subject, purges } };
  }

  /**
   * Handles a request while `_schemas` does not exist. A request that would change something creates the topic, and then rejects with a
   * Trouble so that it is retried.
   */
  answerWithoutTopic(call: RegistryCall): Promise<RegistryReply> {
    const state = new RegistryState();
    const create = async (): Promise<never> => {
      await this.#shards.findOwner("");
      throw notNow(`${SCHEMAS_TOPIC} is being created`);
    };
    return this.#route(call, async () => ({ state, change: (plan) => plan({ assignId: create, write: create }) }));
  }

  close(): void {
    this.#shards.close();
  }

  async #route(call: RegistryCall, openStore: () => Promise<RegistryStore>): ReturnType<typeof answerRequest> {
    const { clock, getDecoder } = this.#options;
    const deadlineMs = clock.monotonicMs() + call.withinMs;
    // Stop parsing schemas once the request's deadline has passed. Otherwise a compatibility check against many slow versions would hold
    // up all other changes, long after its own request has failed.
    const getDecoderInTime = (): SchemaDecoder => {
      if (clock.monotonicMs() > deadlineMs) throw notNow("the checks of the schema have taken too long");
      return getDecoder();
    };
    try {
      return await answerRequest(call, { ...this.#options, getDecoder: getDecoderInTime }, openStore);
    } catch (error) {
      if (error instanceof RegistryError) return answerError(error.errorCode, error.message, error.more);
      if (error instanceof Trouble) throw error;
      if (error instanceof AssertionFailure) this.#options.onBug(error);
      this.#options.logger.error("request.failed", "a request to the schema registry failed", { error: stackOf(error) });
      return answerError(RegistryErrorCodes.STORE_ERROR, "This request failed. The broker's log has the reason, at request.failed.");
    }
  }
}
