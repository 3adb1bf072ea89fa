/**
 * Creates the internal topics of streams groups, with the permissions and the quota of the member whose heartbeat found them missing. The
 * heartbeat does not wait for the creation. Only one attempt for each topic runs at a time, and a failure is followed by a backoff.
 */

import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { listSome } from "../../base/text/list-some.ts";
import { messageOf } from "../../base/trouble.ts";
import type { TopicInfo } from "../../group/streams/topology.ts";
import type { NewTopic } from "../../metadata/cluster-metadata.ts";
import { errorInfo } from "../../protocol/error-codes.ts";
import { type ApiError, clampDeadline, TIMED_OUT } from "../answers.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowed, isAllowedOnCluster, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { getTopicPermissions } from "./table-topic.ts";
import { ABOVE_MUTATION_QUOTA, findCountError, outcomeError, planTopic, reservedByLink } from "./topic-creation.ts";

type Services = Pick<
  ApiServices,
  "authorizer" | "clock" | "config" | "links" | "logger" | "metadata" | "quotas" | "tenantGuard" | "tenants"
>;

const CREATION_TIMEOUT_MS = 30_000;
/**
 * The maximum number of topics whose failed creation is remembered for the backoff. Beyond it the oldest is forgotten, and that topic is
 * retried sooner.
 */
const MAX_FAILURES = 10_000;
/** The maximum number of failed topics that the status message in a heartbeat response names. */
const MAX_NAMED = 3;

export class StreamsTopics {
  readonly #services: Services;
  readonly #creating = new Set<string>();
  readonly #failures = new BoundedMap<string, { readonly message: string; readonly untilMs: number }>(MAX_FAILURES);

  constructor(services: Services) {
    this.#services = services;
  }

  /**
   * Starts to create the topics, and returns a message for the member about why they are still missing. `pauseMs` is the backoff after a
   * failure.
   */
  create(topics: readonly TopicInfo[], context: RequestContext, pauseMs: number): string | undefined {
    const services = this.#services;
    const { created, any } = PERMISSIONS[88];
    const names = topics.map(({ name }) => name);
    const refused = isAllowedOnCluster(services, context, any, true)
      ? []
      : names.filter((name) => !isAllowed(services, context, created, name));
    if (refused.length > 0) return `Unauthorized to CREATE on topics ${refused.join(", ")}.`;

    const nowMs = services.clock.monotonicMs();
    for (const name of names) if ((this.#failures.get(name)?.untilMs ?? nowMs) <= nowMs) this.#failures.delete(name);
    const due = topics.filter(({ name }) => !this.#creating.has(name) && !this.#failures.has(name));
    const plans = this.#plan(due, context, pauseMs);
    if (plans.length > 0) void this.#submit(plans, pauseMs);

    const failed = names.filter((name) => this.#failures.has(name));
    if (failed.length === 0) return undefined;
    const show = (name: string): string => `${name} (${this.#failures.get(name)?.message})`;
    return `Creation failed: ${listSome(failed, MAX_NAMED, { show })}.`;
  }

  #plan(topics: readonly TopicInfo[], context: RequestContext, pauseMs: number): NewTopic[] {
    const quota = this.#services.quotas.limitMutations(context, true);
    const permissions = getTopicPermissions(this.#services, context);
    const plans: NewTopic[] = [];
    let total = 0;
    for (const { name, partitions, replicationFactor, topicConfigs } of topics) {
      // One request may create at most 10,000 partitions. The topics that do not fit are left for the next heartbeat.
      if (total > 0 && findCountError(total + partitions) !== undefined) break;
      const configs = topicConfigs.map(({ key, value }) => ({ name: key, value }));
      const wanted = { name, partitionCount: partitions, replicationFactor: replicationFactor || -1, assignments: [], configs };
      // The topic may have been created while the heartbeat waited for its write to `__consumer_offsets`.
      if (this.#services.metadata.image.getTopic(name) !== undefined) continue;
      const plan = this.#services.tenantGuard.findPlacementRefusal(context, wanted) ?? planTopic(this.#services, wanted, permissions);
      if ("code" in plan) this.#fail(name, plan, pauseMs);
      else if (!quota.tryCount(partitions)) this.#fail(name, ABOVE_MUTATION_QUOTA, pauseMs);
      else {
        plans.push(plan);
        total += partitions;
      }
    }
    return plans;
  }

  async #submit(plans: readonly NewTopic[], pauseMs: number): Promise<void> {
    for (const { name } of plans) this.#creating.add(name);
    try {
      const { commands } = this.#services.links;
      const reserving = commands.findReserved(plans.map(({ name }) => name));
      const reserved = reserving && (await reserving);
      for (const [name, link] of reserved ?? []) this.#fail(name, reservedByLink(name, commands.nameLink(name, link)), pauseMs);
      const free = plans.filter(({ name }) => reserved?.has(name) !== true);
      if (free.length === 0) return;
      const outcomes = await this.#services.metadata.createTopics(free, clampDeadline(CREATION_TIMEOUT_MS));
      free.forEach(({ name }, index) => {
        const outcome = outcomes[index];
        if (outcome?.kind === "done" || outcome?.kind === "exists") return;
        this.#fail(name, outcome === undefined ? TIMED_OUT : outcomeError(outcome, name), pauseMs);
      });
    } catch (error) {
      this.#services.logger.warn("topic.create-failed", `topics could not be created: ${messageOf(error)}`, { topics: plans.length });
      for (const { name } of plans) this.#fail(name, TIMED_OUT, pauseMs);
    } finally {
      for (const { name } of plans) this.#creating.delete(name);
    }
  }

  #fail(name: string, { code, message }: ApiError, pauseMs: number): void {
    const untilMs = this.#services.clock.monotonicMs() + pauseMs;
    this.#failures.set(name, { message: message ?? errorInfo(code)?.message ?? "", untilMs });
  }
}
