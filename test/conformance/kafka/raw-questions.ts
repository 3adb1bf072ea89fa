/**
 * Whole requests about quotas, delegation tokens, voters and release versions over a raw connection, and whole answers as JSON.
 *
 * `bun test/conformance/kafka/raw-questions.ts PORT` records the answers of a fresh Apache Kafka 4.4 broker with node.id=1 and a static quorum (`controller.quorum.voters`) in
 * test/fixtures/raw-answers.json.
 */
import { join } from "node:path";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { addRaftVoterApi } from "../../../src/protocol/messages/add-raft-voter.ts";
import { alterClientQuotasApi } from "../../../src/protocol/messages/alter-client-quotas.ts";
import { createDelegationTokenApi } from "../../../src/protocol/messages/create-delegation-token.ts";
import { describeClientQuotasApi } from "../../../src/protocol/messages/describe-client-quotas.ts";
import { describeDelegationTokenApi } from "../../../src/protocol/messages/describe-delegation-token.ts";
import { expireDelegationTokenApi } from "../../../src/protocol/messages/expire-delegation-token.ts";
import { removeRaftVoterApi } from "../../../src/protocol/messages/remove-raft-voter.ts";
import { renewDelegationTokenApi } from "../../../src/protocol/messages/renew-delegation-token.ts";
import { updateFeaturesApi } from "../../../src/protocol/messages/update-features.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";

export const rawAnswersPath = join(import.meta.dir, "../../fixtures/raw-answers.json");

// biome-ignore lint/suspicious/noExplicitAny: requests of every type, written out as in the fixture.
const APIS: readonly ApiDefinition<any, unknown>[] = [
  addRaftVoterApi,
  alterClientQuotasApi,
  createDelegationTokenApi,
  describeClientQuotasApi,
  describeDelegationTokenApi,
  expireDelegationTokenApi,
  removeRaftVoterApi,
  renewDelegationTokenApi,
  updateFeaturesApi,
];

export interface Question {
  readonly api: string;
  readonly version: number;
  readonly request: Record<string, unknown>;
}

/** Lists are sorted, because Kafka answers them in the order of a hash table. */
export async function ask(connection: KafkaConnection, { api, version, request }: Question): Promise<unknown> {
  const definition = APIS.find(({ name }) => name === api);
  if (definition === undefined) throw new Error(`no API is named ${api}`);
  const answer = await connection.request(definition, version, revive(request));
  const text = JSON.stringify(answer, (_, value) => (typeof value === "bigint" ? String(value) : value));
  return sortLists(JSON.parse(text.replace(/the cluster id \\"[\w-]+\\"/, "the cluster id")));
}

/** "12n" stands for a bigint, { bytes: "..." } for bytes. */
function revive(value: unknown): unknown {
  if (typeof value === "string" && /^-?\d+n$/.test(value)) return BigInt(value.slice(0, -1));
  if (Array.isArray(value)) return value.map(revive);
  if (typeof value !== "object" || value === null) return value;
  if ("bytes" in value) return new TextEncoder().encode(String(value.bytes));
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, revive(each)]));
}

function sortLists(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortLists).sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, sortLists(each)]));
}

type Names = Readonly<Record<string, string | null>>;
const entityOf = (names: Names) => Object.entries(names).map(([entityType, entityName]) => ({ entityType, entityName }));

/** `values`: null removes one. */
function alter(names: Names | Names[], values: Readonly<Record<string, number | null>>, validateOnly = false): Question {
  const ops = Object.entries(values).map(([key, value]) => ({ key, value: value ?? 0, remove: value === null }));
  const entries = (Array.isArray(names) ? names : [names]).map((each) => ({ entity: entityOf(each), ops }));
  return { api: "AlterClientQuotas", version: 1, request: { entries, validateOnly } };
}

/** A name is matched exactly; null: the default; true: any that is named. */
function describe(filter: Readonly<Record<string, string | null | true>>, strict = false): Question {
  const components = Object.entries(filter).map(([entityType, match]) => ({
    entityType,
    matchType: match === null ? 1 : match === true ? 2 : 0,
    match: typeof match === "string" ? match : null,
  }));
  return { api: "DescribeClientQuotas", version: 1, request: { components, strict } };
}

const describeWith = (...components: readonly object[]): Question => ({
  api: "DescribeClientQuotas",
  version: 1,
  request: { components, strict: false },
});

const feature = (name: string, maxVersionLevel: number, upgradeType = 1) => ({
  feature: name,
  maxVersionLevel,
  allowDowngrade: false,
  upgradeType,
});
const update = (...featureUpdates: readonly object[]): Question => ({
  api: "UpdateFeatures",
  version: 2,
  request: { timeoutMs: 20_000, featureUpdates, validateOnly: false },
});

const UNKNOWN_CLUSTER = "aaaaaaaaaaaaaaaaaaaaaa";
const DIRECTORY = "bbbbbbbbbbbbbbbbbbbbbb";

const QUESTIONS: readonly Question[] = [
  describe({}),
  describe({}, true),
  alter({ "client-id": "a" }, { producer_byte_rate: 1000, consumer_byte_rate: 2000 }),
  alter({ user: "u" }, { request_percentage: 50 }),
  alter({ user: null }, { consumer_byte_rate: 7 }),
  alter({ user: "u", "client-id": "a" }, { producer_byte_rate: 3, controller_mutation_rate: 4 }),
  alter({ "client-id": "a", user: null }, { producer_byte_rate: 5 }),
  alter({ user: "u", "client-id": null }, { producer_byte_rate: 6 }),
  alter({ "client-id": null }, { producer_byte_rate: 8 }),
  alter({ ip: "127.0.0.9" }, { connection_creation_rate: 9 }),
  alter({ ip: null }, { connection_creation_rate: 10 }),
  alter({ user: "x=y/z,ü" }, { producer_byte_rate: 11 }),
  describe({}),
  describe({}, true),
  describe({ user: "u" }),
  describe({ user: "u" }, true),
  describe({ user: null }),
  describe({ user: true }),
  describe({ user: true }, true),
  describe({ "client-id": "a" }),
  describe({ "client-id": "a", user: "u" }),
  describe({ "client-id": "a", user: true }, true),
  describe({ ip: "127.0.0.9" }),
  describe({ ip: null }, true),
  describe({ ip: true }),
  // Faults of filters.
  describe({ ip: "127.0.0.9", user: "u" }),
  describe({ planet: "x" }),
  describe({ "": "x" }),
  describeWith({ entityType: "user", matchType: 0, match: "u" }, { entityType: "user", matchType: 1, match: null }),
  describeWith({ entityType: "user", matchType: 0, match: null }),
  describeWith({ entityType: "user", matchType: 1, match: "u" }),
  describeWith({ entityType: "user", matchType: 2, match: "u" }),
  describeWith({ entityType: "user", matchType: 7, match: null }),
  // Faults of alterations.
  alter({}, { producer_byte_rate: 1 }),
  alter({ planet: "x" }, { producer_byte_rate: 1 }),
  alter({ user: "" }, { producer_byte_rate: 1 }),
  alter({ user: "u", ip: "127.0.0.1" }, { producer_byte_rate: 1 }),
  alter({ ip: "127.0.0.1" }, { producer_byte_rate: 1 }),
  alter({ ip: "not an address" }, { connection_creation_rate: 1 }),
  alter({ ip: "::1" }, { connection_creation_rate: 1 }),
  alter({ ip: "::1" }, { connection_creation_rate: null }),
  alter({ ip: "127.0.0.1" }, { connection_creation_rate: 1.5 }),
  alter({ user: "u" }, { connection_creation_rate: 1 }),
  alter({ user: "u" }, { speed: 1 }),
  alter({ user: "u" }, { speed: null }),
  alter({ user: "u" }, { producer_byte_rate: 0 }),
  alter({ user: "u" }, { producer_byte_rate: -1 }),
  alter({ user: "u" }, { producer_byte_rate: 1.5 }),
  alter({ user: "u" }, { producer_byte_rate: 1e19 }),
  alter({ user: "u" }, { request_percentage: 0.5 }),
  alter({ user: "u" }, { request_percentage: 1e10 }),
  alter({ user: "u" }, { controller_mutation_rate: 0.25 }),
  alter({ ip: "127.0.0.1" }, { connection_creation_rate: 3e9 }),
  alter([{ user: "v" }, { user: "v" }], { producer_byte_rate: 12 }),
  alter([{ user: "w" }, { planet: "w" }], { producer_byte_rate: 13 }),
  alter({ user: "dry" }, { producer_byte_rate: 14 }, true),
  alter({ user: "none" }, { producer_byte_rate: null }),
  alter({ user: "u", "client-id": "a" }, { producer_byte_rate: null }),
  alter({ user: null }, { consumer_byte_rate: null }),
  { api: "AlterClientQuotas", version: 0, request: { entries: [{ entity: entityOf({ user: "v0" }), ops: [] }], validateOnly: false } },
  { api: "AlterClientQuotas", version: 1, request: { entries: [], validateOnly: false } },
  {
    api: "AlterClientQuotas",
    version: 1,
    request: {
      entries: [
        {
          entity: entityOf({ user: "twice" }),
          ops: [
            { key: "producer_byte_rate", value: 1, remove: false },
            { key: "producer_byte_rate", value: 2, remove: false },
          ],
        },
        { entity: [...entityOf({ user: "p" }), ...entityOf({ user: "q" })], ops: [{ key: "producer_byte_rate", value: 2, remove: false }] },
      ],
      validateOnly: false,
    },
  },
  { api: "DescribeClientQuotas", version: 0, request: { components: [], strict: false } },
  // Delegation tokens, without delegation.token.secret.key.
  {
    api: "CreateDelegationToken",
    version: 1,
    request: { ownerPrincipalType: "", ownerPrincipalName: "", renewers: [], maxLifetimeMs: "-1n" },
  },
  {
    api: "CreateDelegationToken",
    version: 3,
    request: { ownerPrincipalType: "User", ownerPrincipalName: "u", renewers: [], maxLifetimeMs: "-1n" },
  },
  { api: "DescribeDelegationToken", version: 1, request: { owners: null } },
  { api: "DescribeDelegationToken", version: 3, request: { owners: [] } },
  { api: "RenewDelegationToken", version: 2, request: { hmac: { bytes: "x" }, renewPeriodMs: "1n" } },
  { api: "ExpireDelegationToken", version: 2, request: { hmac: { bytes: "x" }, expiryTimePeriodMs: "-1n" } },
  // Voters.
  ...[null, UNKNOWN_CLUSTER].flatMap((clusterId): Question[] => [
    {
      api: "AddRaftVoter",
      version: 1,
      request: {
        clusterId,
        timeoutMs: 1000,
        voterId: 5,
        voterDirectoryId: DIRECTORY,
        listeners: [{ name: "CONTROLLER", host: "127.0.0.1", port: 9 }],
        ackWhenCommitted: true,
      },
    },
    { api: "RemoveRaftVoter", version: 0, request: { clusterId, voterId: 5, voterDirectoryId: DIRECTORY } },
  ]),
  // What kafka-features.sh sends for --release-version 4.4, and more.
  update(
    feature("metadata.version", 33),
    feature("kraft.version", 1),
    feature("transaction.version", 2),
    feature("group.version", 1),
    feature("eligible.leader.replicas.version", 1),
    feature("share.version", 2),
    feature("streams.version", 1),
  ),
  update(feature("share.version", 0, 2)),
  update(feature("share.version", 0, 2)),
  update(feature("share.version", 1)),
  update(feature("share.version", 9)),
  update(feature("eligible.leader.replicas.version", 0, 2)),
  update(feature("eligible.leader.replicas.version", 1)),
  update(feature("streams.version", 0, 2)),
  update(feature("streams.version", 1)),
  update(feature("kraft.version", 0, 2)),
  update(feature("kraft.version", 2)),
];

if (import.meta.main) {
  using connection = await KafkaConnection.open(Number(process.argv[2]));
  const answers: { question: Question; kafka: unknown }[] = [];
  for (const question of QUESTIONS) {
    const kafka = await ask(connection, question).catch((error: Error) => ({ failed: error.message }));
    answers.push({ question, kafka });
  }
  await Bun.write(rawAnswersPath, `${JSON.stringify(answers, null, 1)}\n`);
}
