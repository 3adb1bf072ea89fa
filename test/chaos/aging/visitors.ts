/** Topics, groups, producers, transactional ids, users and tenants that come and go. No name is used twice. */
import { deleteGroup } from "../../../src/client/admin/groups/group-listing.ts";
import { createTopic, deleteTopic } from "../../../src/client/admin/topic-changes.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import type { Chores } from "./chores.ts";
import { fetchOnce, joinClassicGroup, joinConsumerGroup, joinShareGroup, produce, toRecord, transact } from "./client-steps.ts";
import { type Stage, ZONES } from "./stage.ts";
import { COMPACTED_TOPIC } from "./steady-topics.ts";

const EVERY_MS = { application: 4_000, queue: 20_000, tenant: 20_000 };
/** An application's topic outlives it by so many rounds, so that uploads and merging meet the topic. */
const TOPIC_ROUNDS = 5;

export class Visitors {
  readonly #stage: Stage;
  readonly #chores: Chores;
  /** Its connections last, and see ever new topics. */
  readonly #operator: KafkaClient;

  constructor(stage: Stage, chores: Chores, operator: KafkaClient) {
    this.#stage = stage;
    this.#chores = chores;
    this.#operator = operator;
  }

  start(): void {
    this.#chores.repeat("applications", EVERY_MS.application, (round) => this.#runApplication(round));
    this.#chores.repeat("queues", EVERY_MS.queue, (round) => this.#runQueue(`queue-${round}`));
    this.#chores.repeat("tenants", EVERY_MS.tenant, (round) => this.#runTenant(`tenant${round}`));
  }

  /** Its groups also commit offsets of a topic that stays, so only their expiry removes them. */
  async #runApplication(round: number): Promise<void> {
    const name = `application-${round}`;
    if (round > TOPIC_ROUNDS) await this.#deleteTopic(this.#operator, `application-${round - TOPIC_ROUNDS}`, false);
    await this.#createTopic(this.#operator, name);
    await this.#withClient(`${name},zone=${ZONES[round % ZONES.length]}`, undefined, async (client) => {
      await this.#useTopic(client, name, round % 4 !== 0);
      const member = { topics: [name, COMPACTED_TOPIC], leaves: round % 5 !== 0 };
      await this.#chores.retry(() => joinClassicGroup(client, { ...member, groupId: `${name}-classic` }));
      await this.#chores.retry(() => joinConsumerGroup(client, { ...member, groupId: `${name}-consumer` }));
    });
    await this.#chores.retry(() => fetchOnce(this.#operator, [name, 0]));
  }

  async #runQueue(name: string): Promise<void> {
    await this.#createTopic(this.#operator, name);
    await this.#withClient(name, undefined, (client) => this.#chores.retry(() => joinShareGroup(client, name, name)));
    await this.#deleteGroup(this.#operator, name);
    await this.#deleteTopic(this.#operator, name, false);
  }

  async #runTenant(name: string): Promise<void> {
    const call = (...request: Parameters<Stage["call"]>) => this.#chores.retry(() => this.#stage.call(...request));
    const member = { user: `${name}.admin`, password: `password-of-${name}` };
    await call("POST", "/tenants", { name, admins: [`User:${member.user}`], limits: { partitions: 10 } }, 409);
    await call("POST", "/access/users", { name: member.user, password: member.password }, 409);
    await this.#withClient(name, member, async (client) => {
      await this.#createTopic(client, "orders");
      await this.#useTopic(client, "orders", true);
      await this.#chores.retry(() => joinClassicGroup(client, { groupId: "billing", topics: ["orders"], leaves: true }));
      await this.#deleteGroup(client, "billing");
      await this.#deleteTopic(client, "orders", true);
    });
    await call("POST", "/access/users/remove", { name: member.user }, 404);
    await call("DELETE", `/tenants/${name}?releaseName=true`, undefined, 404);
  }

  async #useTopic(client: KafkaClient, topic: string, commits: boolean): Promise<void> {
    await this.#chores.retry(() => produce(client, [topic, 1], [toRecord("key", topic)]));
    await this.#chores.retry(() => transact(client, `${topic}-writer`, topic, commits));
    await this.#chores.retry(() => fetchOnce(client, [topic, 1]));
  }

  async #withClient(clientId: string, member: Parameters<Stage["openClient"]>[1], use: (client: KafkaClient) => Promise<void>) {
    const client = this.#stage.openClient(clientId, member);
    await use(client).finally(() => client.close());
  }

  #createTopic(client: KafkaClient, name: string): Promise<void> {
    return this.#chores.retry(() => createTopic(client, { name, partitions: 2, settings: [] }), "topic-already-exists");
  }

  #deleteTopic(client: KafkaClient, name: string, isPurged: boolean): Promise<void> {
    return this.#chores.retry(() => deleteTopic(client, name, isPurged), "unknown-topic-or-partition");
  }

  #deleteGroup(client: KafkaClient, groupId: string): Promise<void> {
    return this.#chores.retry(() => deleteGroup(client, groupId), "group-id-not-found");
  }
}
