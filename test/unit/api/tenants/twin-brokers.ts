/**
 * Two brokers on which the tenant `shop` has the same things. On the crowded one, the tenant `bank` and ordinary users have theirs too:
 * records, groups of all types, an open transaction, ACLs, users, tokens and deleted topics. On the lonely one, nobody else has anything.
 */
import { expect } from "bun:test";
import { LagHistory } from "../../../../src/api/stats/lag-history.ts";
import { OwnershipLog } from "../../../../src/api/stats/ownership-log.ts";
import { StatsSampler } from "../../../../src/api/stats/stats-sampler.ts";
import { LagSampler } from "../../../../src/group/lag/lag-sampler.ts";
import type { ApiDefinition } from "../../../../src/protocol/api-definition.ts";
import { alterUserScramCredentialsApi } from "../../../../src/protocol/messages/alter-user-scram-credentials.ts";
import { createDelegationTokenApi, newCreateDelegationTokenRequest } from "../../../../src/protocol/messages/create-delegation-token.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../../src/protocol/messages/init-producer-id.ts";
import { newProduceRequest, produceApi } from "../../../../src/protocol/messages/produce.ts";
import { ZERO_UUID } from "../../../../src/protocol/reader.ts";
import { ACLS } from "../../../../src/security/acl-store.ts";
import { OpenTransactions } from "../../../../src/transaction/open-transactions.ts";
import { REQUESTS } from "../../../support/every-request.ts";
import { toLagSources } from "../../group/lag/lag-world.ts";
import { type ApiHarness, NO_PEERS } from "../../support/api-harness.ts";
import { makeApplication, makeClientError, makeClientTopic } from "../../support/applications.ts";
import { FakeShareOwners } from "../../support/fake-share-ports.ts";
import { onBug } from "../../support/on-bug.ts";
import { makeBatch } from "../../support/record-batches.ts";
import { Rig } from "../applications/rig.ts";
import { OPERATOR, startTenants } from "./tenant-harness.ts";

/** The things of the tenant `shop`, of the tenant `bank` or of ordinary users. Their names begin with `prefix`. */
export interface Owner {
  readonly prefix: string;
  readonly topicId: string;
  readonly producerId: bigint;
  readonly hmac: Uint8Array;
}

/** The groups and transactional ids in `every-request.ts`. */
const PLACEHOLDERS = ["g", "c", "s", "k", "e", "other", "queue", "x", "tx"];
const PLACEHOLDER_PRODUCER_ID = 5n;

/** Gives a request the groups, transactional ids and producer id of an owner. */
export function aim(value: unknown, owner: Pick<Owner, "prefix" | "producerId">): unknown {
  if (typeof value === "string") return PLACEHOLDERS.includes(value) ? owner.prefix + value : value;
  if (value === PLACEHOLDER_PRODUCER_ID) return owner.producerId;
  if (Array.isArray(value)) return value.map((each) => aim(each, owner));
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, aim(each, owner)]));
}

export type Twin = Awaited<ReturnType<typeof startTwin>>;

export async function startTwin(kind: "crowded" | "lonely", settings: Readonly<Record<string, string>>) {
  const broker = await startTenants({
    "delegation.token.secret.key": "key",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    ...settings,
  });
  const { api } = broker;
  addReports(api);
  addClients(api, kind);
  for (const coordinator of [api.services.groups, api.services.transactions, api.services.shareCoordinator])
    await coordinator.findCoordinator("any");
  const shop = await addOwner(broker, "shop.");
  const others: Owner[] = [];
  for (const prefix of ["bank.", "plain-"]) {
    if (kind === "crowded") others.push(await addOwner(broker, prefix));
    else {
      // Later topics and producers get the same ids on both brokers.
      await api.metadata.deleteTopics([api.metadata.addTopic(prefix).topicId]);
      await api.metadata.allocateProducerId();
    }
  }
  await api.services.lag?.sampler.sample();
  return { ...broker, shop, others };
}

async function addOwner({ api, as }: Awaited<ReturnType<typeof startTenants>>, prefix: string): Promise<Owner> {
  const ask = as(OPERATOR);
  const [name, user] = [`${prefix}orders`, `${prefix}app`];
  const topic = api.metadata.addTopic(name, 2);
  const { topicId } = topic;
  const hidden = { cause: "deleted", hiddenAtMs: 0, slot: 1, sizeBytes: 7, oldestMs: undefined };
  api.metadata.hidden.push({
    ...topic,
    name: `${prefix}gone`,
    topicId: `${topicId.slice(0, 4)}gone${topicId.slice(8)}`,
    hidden,
    partitions: [],
  });
  const transactionalId = `${prefix}x`;
  const { producerId } = await ask(initProducerIdApi, 4, newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: 60_000 }));
  const records = makeBatch({ records: [{ value: `${prefix}record` }], attributes: 0x10, producerId, producerEpoch: 0, baseSequence: 0 });
  const topicData = [{ name, topicId: ZERO_UUID, partitionData: [{ index: 0, records }] }];
  const produced = await ask(produceApi, 12, newProduceRequest({ acks: -1, timeoutMs: 1000, transactionalId, topicData }));
  expect(produced.responses[0]?.partitionResponses[0]?.errorCode).toBe(0);
  // Offsets, offsets in the transaction, a member of each newer type of group, and the offsets of a queue.
  for (const [key, version] of [
    [8, 9],
    [28, 5],
    [68, 0],
    [76, 1],
    [88, 0],
    [91, 0],
  ] as const) {
    const request = aim(REQUESTS.get(key)?.(version, name, topicId), { prefix, producerId });
    await ask(api.handler(key).api as ApiDefinition<unknown, unknown>, version, request);
  }
  const password = { mechanism: 1, iterations: 4096, salt: new Uint8Array(8), saltedPassword: new Uint8Array(32) };
  await ask(alterUserScramCredentialsApi, 0, { deletions: [], upsertions: [{ name: user, ...password }] });
  // CreateAcls rejects some of these, but an earlier release has stored them. They give a member nothing outside its tenant.
  const resources = [
    [2, name],
    [2, "*"],
    [3, "*"],
    [4, "kafka-cluster"],
    [5, "*"],
    [6, "*"],
    [7, "*"],
  ] as const;
  const acls = resources.flatMap(([resourceType, resourceName]) =>
    [`User:${user}`, "User:shop.bob"].map((principal) => {
      return [{ resourceType, resourceName, principal, patternType: 3, host: "*", operation: 2, permission: 3 }, true] as const;
    }),
  );
  await api.metadata.alterConfigs(ACLS.planChanges(api.metadata.image, acls));
  const renewers = ["shop.alice", "shop.bob", "plain-renewer"].map((principalName) => ({ principalType: "User", principalName }));
  const wanted = newCreateDelegationTokenRequest({ ownerPrincipalType: "User", ownerPrincipalName: user, renewers });
  const { hmac } = await ask(createDelegationTokenApi, 3, wanted);
  return { prefix, topicId, producerId, hmac };
}

/** A member's application has asked for names outside on both brokers. Only the crowded one has strangers, and has forgotten some. */
function addClients({ services, clock }: ApiHarness, kind: "crowded" | "lonely"): void {
  const makeErrors = (prefix: string) =>
    [{ topic: `${prefix}orders` }, { group: `${prefix}g` }, { transactionalId: `${prefix}x` }].map((names) =>
      makeClientError({
        ...names,
        reason: `about ${Object.values(names)}`,
        remedy: `change ${Object.values(names)}`,
        lastMs: clock.wallMs(),
      }),
    );
  const make = (principal: string | null, clientId: string) =>
    makeApplication({
      principal,
      clientId,
      topics: [makeClientTopic("shop.orders")],
      errors: ["shop.", "bank.", "plain-"].flatMap(makeErrors),
    });
  const others =
    kind === "crowded" ? [make("User:bank.app", "bank.app"), make("User:plain-app", "plain-app"), make(null, "plain-stranger")] : [];
  const applications = [make("User:shop.app", "app"), make("User:shop.bob", "bob"), ...others];
  const rig = new Rig();
  rig.applications.topics = services;
  // Each owner writes timestamps in seconds.
  const records = makeBatch({ maxTimestamp: 1_700_000_000n });
  for (const prefix of kind === "crowded" ? ["shop.", "bank.", "plain-"] : ["shop."]) {
    rig.connect("app", { principal: `User:${prefix}app` }).produce({ name: `${prefix}orders`, records });
  }
  rig.applications.report = () => ({ applications, aborts: [], forgottenCount: others.length });
  Object.assign(services, { applications: rig.applications });
}

/** Links and tables only have to be there: a member's call is refused before it reaches them, or passes the names that it may see. */
function addReports({ services, clock, metadata, partitions }: ApiHarness): void {
  const common = { ...services, nodeId: 1, peers: NO_PEERS, onBug };
  const getTopic = (topicId: string) => metadata.image.getTopicById(topicId);
  const list = async (topics: readonly { name: string }[], isVisible: (name: string) => boolean) =>
    topics.filter(({ name }) => isVisible(name)).map(({ name }) => ({ topic: name, state: "current", gaps: [], problem: null }));
  Object.assign(services, {
    lag: {
      sampler: new LagSampler({ ...common, shareOwners: new FakeShareOwners(), ...toLagSources(services) }),
      transactions: new OpenTransactions(common),
    },
    stats: {
      sampler: new StatsSampler({ clock, onBug, flows: partitions.flows, getTopic, latencyBuckets: 0, countLatencies: () => [] }),
      ownershipLog: new OwnershipLog({ clock, metadata, ownership: { onChange() {} } }),
      lagHistory: new LagHistory({ clock, hasTopic: () => true }),
      getVitals: () => ({ connections: metadata.topics.size }),
      getTailBytes: () => 100,
      listHandOvers: () => [],
      listRequestedMoves: () => [],
    },
    links: {
      ...services.links,
      commands: { ...services.links.commands, answer: () => expect.unreachable("a member has reached the links") },
    },
    tables: { list, describeEndpoint: () => null, drop: async () => undefined },
  });
}
