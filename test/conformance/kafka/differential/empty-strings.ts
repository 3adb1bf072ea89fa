/**
 * Sequences that send an empty string, and null, for each string of a request that may be null. Some clients send one for the other.
 * Each sequence has names of its own, and runs in every version that both servers serve.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { AnyApiDefinition } from "../../../../src/protocol/api-definition.ts";
import { ZERO_UUID } from "../../../../src/protocol/reader.ts";
import { encodeBatch } from "../../../support/record-batch.ts";
import { repositoryRoot } from "../../../support/tools.ts";
import type { Sequence } from "./generate.ts";
import type { ServedVersions } from "./model.ts";
import { type Bindings, newStep, type Step, type StepOptions } from "./step.ts";

const MESSAGES = join(repositoryRoot, "src", "protocol", "messages");
const TOPIC = "empty-strings";
const PARTITION = { partitionIndex: 0, committedOffset: 5n, committedLeaderEpoch: -1, committedMetadata: "note" };
const ANY_ACL = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 };
const NO_ACL_NAMES = { resourceNameFilter: null, principalFilter: null, hostFilter: null };
/** ConsumerProtocolSubscription version 0, without topics. */
const SUBSCRIPTION = Uint8Array.of(0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff);

type Fields = Readonly<Record<string, unknown>>;
type Text = "" | null;

/** Lists the strings of requests that may be null, as "FILE FIELD". */
export function listNullableStrings(): string[] {
  const files = readdirSync(MESSAGES).filter((name) => name.endsWith(".ts"));
  return files.flatMap((name) => {
    const [requests = ""] = readFileSync(join(MESSAGES, name), "utf8").split(/export interface \w+Response\b/);
    return Array.from(requests.matchAll(/^ {2}(\w+): string \| null;/gm), ([, field]) => `${name.slice(0, -3)} ${field}`);
  });
}

function load(file: string): { readonly module: Fields; readonly api: AnyApiDefinition } {
  const module: Fields = require(join(MESSAGES, `${file}.ts`));
  return { module, api: Object.entries(module).find(([name]) => name.endsWith("Api"))![1] as AnyApiDefinition };
}

/** Builds the steps of one sequence. The requests of `file` have `version`, and all others the newest one. */
class Script {
  readonly name: string;
  readonly steps: Step[] = [];
  readonly #file: string;
  readonly #version: number;
  readonly #served: ServedVersions;

  constructor(name: string, file: string, version: number, served: ServedVersions) {
    this.name = name;
    this.#file = file;
    this.#version = version;
    this.#served = served;
  }

  send(file: string, fields: Fields | ((bindings: Bindings) => Fields), options: StepOptions<unknown> = {}): this {
    const { module, api } = load(file);
    const construct = module[`new${api.name}Request`] as (fields: Fields) => unknown;
    const version = file === this.#file ? this.#version : this.#served.get(api.key)!.max;
    const build = (bindings: Bindings) => construct(typeof fields === "function" ? fields(bindings) : structuredClone(fields));
    this.steps.push(newStep(module, api, version, build, options));
    return this;
  }

  /** Creates the topic, or finds that it exists, and learns its id. */
  needTopic(name = TOPIC): this {
    const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }];
    return this.send("create-topics", { topics, timeoutMs: 30_000 }, { settle: () => [{ kind: "topic", name, partitions: 1 }] });
  }

  /** A member of a classic group from its join to its leave. `changes` has the fields that each request has instead of the usual ones. */
  live(groupInstanceId: string | null, changes: Readonly<Record<string, Fields>> = {}): this {
    const groupId = this.name;
    const who = (bindings: Bindings) => ({ memberId: bindings.string("member", ""), groupInstanceId });
    const said = (bindings: Bindings) => ({ groupId, generationId: bindings.number("generation", -1), ...who(bindings) });
    const bind = (answer: unknown, bindings: Bindings): void => {
      const { memberId, generationId } = answer as { readonly memberId: string; readonly generationId: number };
      bindings.set("member", memberId);
      bindings.set("generation", generationId);
    };
    const protocols = [{ name: "range", metadata: SUBSCRIPTION }];
    const joining = { groupId, sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000, protocolType: "consumer", protocols };
    const join = (bindings: Bindings) => ({ ...joining, ...who(bindings), ...changes.join });
    this.needTopic().send("join-group", join, { bind });
    // A dynamic member first gets its id.
    if (groupInstanceId === null) this.send("join-group", join, { bind });
    this.send("sync-group", (bindings) => ({ ...said(bindings), protocolType: "consumer", protocolName: "range", ...changes.sync }));
    this.send("heartbeat", (bindings) => ({ ...said(bindings), ...changes.heartbeat }));
    this.send("offset-commit", (bindings) => ({
      ...said(bindings),
      generationIdOrMemberEpoch: bindings.number("generation", -1),
      topics: [{ name: TOPIC, topicId: bindings.topicId(TOPIC), partitions: [{ ...PARTITION, ...changes.partition }] }],
      ...changes.commit,
    }));
    this.fetchOffsets().send("describe-groups", { groups: [groupId] });
    this.send("leave-group", (bindings) => ({ groupId, members: [{ ...who(bindings), reason: "done", ...changes.leave }] }));
    return this.send("describe-groups", { groups: [groupId] });
  }

  fetchOffsets(fields: Fields = {}): this {
    return this.send("offset-fetch", { groups: [{ groupId: this.name, memberId: null, memberEpoch: -1, topics: null, ...fields }] });
  }

  commitInTransaction(fields: Fields, partition: Fields): this {
    const transactionalId = this.name;
    const bind = (answer: unknown, bindings: Bindings) => bindings.set("producer", (answer as { readonly producerId: bigint }).producerId);
    const producer = (bindings: Bindings) => ({ transactionalId, producerId: bindings.bigint("producer", -1n), producerEpoch: 0 });
    const inGroup = (bindings: Bindings) => ({ ...producer(bindings), groupId: this.name });
    this.needTopic().send("init-producer-id", { transactionalId, transactionTimeoutMs: 600_000 }, { bind });
    this.send("add-offsets-to-txn", inGroup, { retries: true });
    this.send("txn-offset-commit", (bindings) => ({
      ...inGroup(bindings),
      topics: [{ name: TOPIC, topicId: bindings.topicId(TOPIC), partitions: [{ ...PARTITION, ...partition }] }],
      ...fields,
    }));
    const settle = () => [{ kind: "transaction", id: transactionalId } as const];
    return this.send("end-txn", (bindings) => ({ ...producer(bindings), committed: true }), { retries: true, settle }).fetchOffsets();
  }
}

interface Case {
  readonly file: string;
  readonly field: string;
  /** The first version in which the field may be null. */
  readonly from: number;
  readonly write: (script: Script, text: Text) => unknown;
}

/** A case for each of `fields`, in which one request has that field beside the `usual` ones. */
function single(file: string, fields: readonly string[], from: number, usual: (name: string) => Fields = () => ({})): Case[] {
  return fields.map((field) => ({
    file,
    field,
    from,
    write: (script, text) => script.send(file, { ...usual(script.name), [field]: text }),
  }));
}

/** A group's member has the text as its instance id in all requests, or only in the request `file`. */
function instanceCases(file: string, step: string, from: number): Case[] {
  const field = "groupInstanceId";
  return [
    { file, field, from, write: (script, text) => script.live(text) },
    ...[null, "worker"].map((joined): Case => ({ file, field, from, write: (s, text) => s.live(joined, { [step]: { [field]: text } }) })),
  ];
}

function alterSettings(file: string): Case[] {
  return ["retention.ms", "cleanup.policy", "leader.replication.throttled.replicas"].map((name) => ({
    file,
    field: "value",
    from: 0,
    write: (script, value) => {
      const resources = [{ resourceType: 2, resourceName: TOPIC, configs: [{ name, configOperation: 0, value }] }];
      return script.needTopic().send(file, { resources, validateOnly: true });
    },
  }));
}

const joiner = (groupId: string) => ({ groupId, memberId: "member", memberEpoch: 0, rebalanceTimeoutMs: 60_000 });
const STREAMS_JOIN = {
  topology: { epoch: 0, subtopologies: [] },
  activeTasks: [],
  standbyTasks: [],
  warmupTasks: [],
  processId: "process",
};
const shareSession = (groupId: string) => ({ groupId, memberId: "AAAAAAAAAAAAAAAAAAAADg", shareSessionEpoch: -1 });

const GROUP_CASES: readonly Case[] = [
  { file: "join-group", field: "groupInstanceId", from: 5, write: (script, text) => script.live(text) },
  { file: "join-group", field: "reason", from: 8, write: (script, reason) => script.live(null, { join: { reason } }) },
  ...instanceCases("sync-group", "sync", 3),
  ...instanceCases("heartbeat", "heartbeat", 3),
  ...instanceCases("offset-commit", "commit", 7),
  ...instanceCases("leave-group", "leave", 3),
  ...["protocolType", "protocolName"].map(
    (field): Case => ({ file: "sync-group", field, from: 5, write: (script, text) => script.live(null, { sync: { [field]: text } }) }),
  ),
  { file: "leave-group", field: "reason", from: 5, write: (script, reason) => script.live(null, { leave: { reason } }) },
  {
    file: "offset-commit",
    field: "committedMetadata",
    from: 0,
    write: (script, committedMetadata) => script.live(null, { partition: { committedMetadata } }),
  },
  {
    file: "offset-fetch",
    field: "memberId",
    from: 9,
    write: (script, memberId) =>
      script
        .fetchOffsets({ memberId })
        .send("consumer-group-heartbeat", { ...joiner(script.name), subscribedTopicNames: [], topicPartitions: [] })
        .fetchOffsets({ memberId }),
  },
  {
    file: "txn-offset-commit",
    field: "groupInstanceId",
    from: 3,
    write: (s, text) => s.commitInTransaction({ groupInstanceId: text }, {}),
  },
  {
    file: "txn-offset-commit",
    field: "committedMetadata",
    from: 0,
    write: (s, text) => s.commitInTransaction({}, { committedMetadata: text }),
  },
  ...single("consumer-group-heartbeat", ["instanceId", "rackId", "subscribedTopicRegex", "serverAssignor"], 0, (name) => ({
    ...joiner(name),
    subscribedTopicNames: [],
    topicPartitions: [],
  })),
  ...single("share-group-heartbeat", ["rackId"], 0, (name) => ({ ...joiner(name), subscribedTopicNames: ["absent"] })),
  ...single("share-fetch", ["groupId", "memberId"], 0, shareSession),
  ...single("share-acknowledge", ["groupId", "memberId"], 0, shareSession),
  ...single("streams-group-heartbeat", ["instanceId", "rackId", "processId"], 0, (name) => ({ ...joiner(name), ...STREAMS_JOIN })),
  {
    file: "streams-group-topology-description-update",
    field: "sinkTopic",
    from: 0,
    write: (script, sinkTopic) => {
      const nodes = [{ name: "sink", nodeType: 3, sourceTopics: [], sinkTopic, stores: [], successors: [] }];
      const topologyDescription = { subtopologies: [{ subtopologyId: "0", nodes }], globalStores: [] };
      return script.send("streams-group-topology-description-update", { ...joiner(script.name), topologyDescription });
    },
  },
];

const OTHER_CASES: readonly Case[] = [
  ...single("api-versions", ["clusterId"], 5, () => ({ clientSoftwareName: "test", clientSoftwareVersion: "1" })),
  ...single("fetch", ["clusterId"], 12),
  ...single("init-producer-id", ["transactionalId"], 0, () => ({ transactionTimeoutMs: 60_000 })),
  ...single("list-transactions", ["transactionalIdPattern"], 2),
  ...single("add-raft-voter", ["clusterId"], 0, () => ({ voterId: 99 })),
  ...single("remove-raft-voter", ["clusterId"], 0, () => ({ voterId: 99 })),
  ...single("create-delegation-token", ["ownerPrincipalType", "ownerPrincipalName"], 3, () => ({
    ownerPrincipalType: "User",
    ownerPrincipalName: "bob",
  })),
  ...single("describe-acls", Object.keys(NO_ACL_NAMES), 0, () => ({ ...ANY_ACL, ...NO_ACL_NAMES })),
  ...Object.keys(NO_ACL_NAMES).map(
    (field): Case => ({
      file: "delete-acls",
      field,
      from: 0,
      write: (script, text) => script.send("delete-acls", { filters: [{ ...ANY_ACL, ...NO_ACL_NAMES, [field]: text }] }),
    }),
  ),
  ...alterSettings("alter-configs"),
  ...alterSettings("incremental-alter-configs"),
  ...["retention.ms", "cleanup.policy"].map(
    (name): Case => ({
      file: "create-topics",
      field: "value",
      from: 0,
      write: (script, value) => {
        const topics = [{ name: script.name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [{ name, value }] }];
        return script.send("create-topics", { topics, timeoutMs: 30_000, validateOnly: true });
      },
    }),
  ),
  ...["metadata", "delete-topics"].flatMap((file) =>
    [true, false].map(
      (hasId): Case => ({
        file,
        field: "name",
        from: file === "metadata" ? 10 : 6,
        write: (script, name) =>
          script.needTopic(script.name).send(file, (bindings) => ({
            topics: [{ name, topicId: hasId ? bindings.topicId(script.name) : ZERO_UUID }],
            allowAutoTopicCreation: false,
            timeoutMs: 30_000,
          })),
      }),
    ),
  ),
  {
    file: "produce",
    field: "transactionalId",
    from: 3,
    write: (script, transactionalId) =>
      script.needTopic().send("produce", (bindings) => {
        const partitionData = [{ index: 0, records: encodeBatch({ values: ["value"] }) }];
        return {
          transactionalId,
          acks: -1,
          timeoutMs: 30_000,
          topicData: [{ name: TOPIC, topicId: bindings.topicId(TOPIC), partitionData }],
        };
      }),
  },
  ...["user", "client-id", "ip"].flatMap((entityType): Case[] => [
    {
      file: "alter-client-quotas",
      field: "entityName",
      from: 0,
      write: (script, entityName) => {
        const ops = [{ key: entityType === "ip" ? "connection_creation_rate" : "producer_byte_rate", value: 1000, remove: false }];
        return script.send("alter-client-quotas", { entries: [{ entity: [{ entityType, entityName }], ops }], validateOnly: true });
      },
    },
    ...[0, 1, 2].map(
      (matchType): Case => ({
        file: "describe-client-quotas",
        field: "match",
        from: 0,
        write: (script, match) => script.send("describe-client-quotas", { components: [{ entityType, matchType, match }] }),
      }),
    ),
  ]),
];

export interface TextSequence extends Sequence {
  /** As in `listNullableStrings`. */
  readonly field: string;
  readonly title: string;
}

/** The sequences share one topic, so they must run one after another. */
export function listTextSequences(served: ServedVersions): TextSequence[] {
  const sequences: TextSequence[] = [];
  for (const { file, field, from, write } of [...GROUP_CASES, ...OTHER_CASES]) {
    const { min, max } = served.get(load(file).api.key) ?? { min: 0, max: -1 };
    for (let version = Math.max(min, from); version <= max; version++) {
      for (const text of ["", null] as const) {
        const prefix = `e${sequences.length}`;
        const script = new Script(`${prefix}-name`, file, version, served);
        write(script, text);
        sequences.push({
          prefix,
          steps: script.steps,
          field: `${file} ${field}`,
          title: `${file} v${version} ${field}=${JSON.stringify(text)}`,
        });
      }
    }
  }
  for (const clientId of ["", null]) {
    const prefix = `e${sequences.length}`;
    const steps = new Script(`${prefix}-name`, "headers", 0, served).live(null).steps.map((step) => ({ ...step, clientId }));
    sequences.push({ prefix, steps, field: "headers clientId", title: `headers clientId=${JSON.stringify(clientId)}` });
  }
  return sequences;
}
