/**
 * Creates the topics that the setting `create.topics` lists, if they are missing. The first attempt ends before any client is served, so
 * that no client auto-creates them with other values. An existing topic is never changed. A topic that a client deletes is not created
 * again until the next start.
 */

import { outcomeError, planTopic } from "../../api/topics/topic-creation.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { type FirstTopic, parseFirstTopics } from "../../config/topics/first-topics.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { NewTopic } from "../../metadata/cluster-metadata.ts";
import { type Condition, toCondition } from "../../protocol/causes/conditions.ts";
import type { TenantLookup } from "../../security/tenant-lookup.ts";
import type { Service } from "../services.ts";
import type { World } from "../world.ts";

interface Parts {
  readonly config: Config;
  readonly metadata: BrokerMetadata;
  readonly tenants: TenantLookup;
  readonly world: Pick<World, "clock" | "logger" | "onBug">;
}

const RETRY_MS = 5_000;

export class FirstTopicCreation implements Service {
  readonly #parts: Parts;
  readonly #tasks: PeriodicTasks;
  readonly #mistakes: readonly string[];
  /** The topics of `create.topics` that this process has not yet created or found to exist. */
  readonly #missing: Set<FirstTopic>;
  readonly #reasons = new Map<string, string>();

  constructor(parts: Parts) {
    const { config, world } = parts;
    const { topics, mistakes } = parseFirstTopics(config.get("create.topics"), config.get("create.topics.separator"));
    this.#parts = parts;
    this.#tasks = new PeriodicTasks(world);
    this.#mistakes = mistakes.map((mistake) => `create.topics: ${mistake}`);
    this.#missing = new Set(topics);
    for (const mistake of this.#mistakes) world.logger.error("topic.create-failed", mistake);
  }

  async create(): Promise<void> {
    const { config, metadata, world } = this.#parts;
    const plans = new Map<FirstTopic, NewTopic>();
    for (const topic of this.#missing) {
      if (this.#acceptExisting(topic)) continue;
      const plan = planTopic(this.#parts, { ...topic, assignments: [] });
      if ("code" in plan) this.#fail(topic, plan.message);
      else plans.set(topic, plan);
    }
    if (plans.size === 0) return;
    const outcomes = await metadata.createTopics([...plans.values()], config.getNumber("request.timeout.ms")).catch(keepTrouble);
    for (const [index, [topic, { name, partitionCount }]] of [...plans].entries()) {
      const outcome = outcomes instanceof Trouble ? outcomes : outcomes[index]!;
      if (outcome instanceof Trouble) this.#fail(topic, outcome.message);
      else if (outcome.kind === "done") {
        this.#missing.delete(topic);
        world.logger.info("topic.first-created", "a topic of create.topics was created", { topic: name, partitions: partitionCount });
      } else if (!this.#acceptExisting(topic)) this.#fail(topic, outcomeError(outcome, name).message);
    }
  }

  start(): void {
    this.#tasks.every(
      () => (this.#missing.size === 0 ? undefined : RETRY_MS),
      () => this.create(),
    );
  }

  /** Returns a warning for each invalid entry of `create.topics`, and for each of its topics that could not be created yet. */
  getWarnings(): readonly Condition[] {
    return [...this.#mistakes, ...[...this.#missing].map(({ name }) => this.#describe(name))].map(toCondition);
  }

  close(): void {
    this.#tasks.close();
  }

  #acceptExisting(topic: FirstTopic): boolean {
    const { metadata, world } = this.#parts;
    const partitions = metadata.image.getTopic(topic.name)?.partitionCount;
    if (partitions === undefined) return false;
    this.#missing.delete(topic);
    if (topic.partitionCount !== -1 && topic.partitionCount !== partitions) {
      const message = "a topic of create.topics exists with another number of partitions, and was not changed";
      world.logger.warn("topic.first-differs", message, { topic: topic.name, partitions, listed: topic.partitionCount });
    }
    return true;
  }

  #fail({ name }: FirstTopic, reason: string | null): void {
    const before = this.#reasons.get(name);
    this.#reasons.set(name, reason ?? "the controller has rejected it");
    if (before !== this.#reasons.get(name)) this.#parts.world.logger.error("topic.create-failed", this.#describe(name), { topic: name });
  }

  #describe(name: string): string {
    return `create.topics: topic ${JSON.stringify(name)} could not be created: ${this.#reasons.get(name)}`;
  }
}
