/** The registry of broker 1 over fake storage, and broker 2, which forwards to it. */
import { Trouble } from "../../../src/base/trouble.ts";
import { SCHEMAS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import { buildPlainBatch } from "../../../src/coordinator/plain-batch.ts";
import { Ownership } from "../../../src/partition/ownership.ts";
import type { PartitionLog } from "../../../src/partition/partition-log.ts";
import { decodeBody, encodeBody } from "../../../src/peer/body-codec.ts";
import { iterateRecords } from "../../../src/protocol/records.ts";
import type { RegistryCall, RegistryReply } from "../../../src/registry/cluster/registry-call.ts";
import { Registry } from "../../../src/registry/registry.ts";
import type { RegistryOptions } from "../../../src/registry/registry-options.ts";
import type { SchemaDecoder } from "../../../src/schema/schema-decoder.ts";
import type { Lsn } from "../../../src/storage/types.ts";
import { ApiHarness, loseVolatile } from "../support/api-harness.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { FakeStorage } from "../support/fake-storage.ts";
import { makeInProcessDecoder } from "../support/in-process-decoder.ts";
import { onBug } from "../support/on-bug.ts";
import { tableCrc32c } from "../support/table-crc32c.ts";

export interface Answered {
  readonly status: number;
  // biome-ignore lint/suspicious/noExplicitAny: the tests know the shape of each answer
  readonly body: any;
}

/** An Avro record. A field "a:int" has no default, and "a:int=0" has one. */
export function record(...fields: string[]): string {
  const toField = (field: string) => {
    const [name, type, value] = field.split(/[:=]/);
    return { name, type, ...(value === undefined ? {} : { default: JSON.parse(value) }) };
  };
  return JSON.stringify({ type: "record", name: "R", fields: fields.map(toField) });
}

const overWire = <Value>(value: Value): Value => decodeBody(encodeBody(value)) as Value;

export class RegistryWorld {
  readonly storage = new FakeStorage();
  readonly metadata = new FakeMetadata();
  readonly decoder: SchemaDecoder = makeInProcessDecoder();
  /** What broker 2 has sent to broker 1. */
  readonly forwarded: string[] = [];
  /** Those that broker 1 has not answered yet. */
  openCalls = 0;
  /** Runs while an answer is on its way to broker 2. */
  carry: (reply: RegistryReply) => Promise<void> = async () => {};
  isOwnerReached = true;
  /** So many answers to broker 2 are lost. */
  lostReplies = 0;
  isConfirmed = true;
  /** Whether all brokers have the metadata of broker 1. */
  isPropagated = true;
  api!: ApiHarness;
  owner!: Registry;
  other!: Registry;
  #serve!: (from: number, call: RegistryCall) => Promise<RegistryReply>;
  readonly #settings: Record<string, string>;

  /** `settings`: of broker 1. */
  constructor(settings: Record<string, string> = {}) {
    this.#settings = settings;
    this.#start();
  }

  get topicId(): string {
    return this.metadata.image.getTopic(SCHEMAS_TOPIC)!.topicId;
  }

  #start(): void {
    this.api = new ApiHarness(this.#settings, this.storage, this.metadata);
    const awaitPropagation = async () => this.isPropagated;
    const release = { version: "1.2.3", commitId: "0123abcd" };
    const shared = { ...this.api.services, awaitPropagation, getDecoder: () => this.decoder, release, onBug };
    const peers = {
      handle: (_call: string, handler: (from: number, call: RegistryCall) => Promise<RegistryReply>) => {
        this.#serve = handler;
      },
      getState: () => ({ isConnected: this.isOwnerReached, silentMs: 0, loopDelayMs: 0 }),
      request: async (_nodeId: number, _call: string, request: RegistryCall) => {
        this.forwarded.push(`${request.method} ${request.target}`);
        this.openCalls += 1;
        const reply = await this.#serve(2, overWire(request)).finally(() => {
          this.openCalls -= 1;
        });
        await this.carry(reply);
        if (this.lostReplies === 0) return overWire(reply);
        this.lostReplies -= 1;
        throw new Trouble({ code: "peer-unreachable", message: "the connection was lost", retryable: true });
      },
    } as RegistryOptions["peers"];
    const confirmations = { noteArrival: () => ({ callCount: 0, submittedLsn: 0 as Lsn }), confirm: async () => this.isConfirmed };
    const ownershipOf = (nodeId: number) => new Ownership({ metadata: this.metadata, nodeId });
    this.other = new Registry({ ...shared, peers, confirmations, ownership: ownershipOf(2), config: fakeConfig({ "node.id": "2" }) });
    this.owner = new Registry({ ...shared, peers, confirmations, ownership: ownershipOf(1) });
  }

  /** What was not durable is lost. */
  crash(): void {
    this.owner.close();
    loseVolatile(this.api);
    this.storage.isDurableAtOnce = true;
    this.#start();
  }

  /** `line`: "METHOD /target". The clock stands still. */
  async begin(line: string, body?: unknown, at = this.owner): Promise<Answered> {
    const [method = "", target = ""] = line.split(" ");
    const bytes = body instanceof Uint8Array ? body : Buffer.from(body === undefined ? "" : JSON.stringify(body));
    const answer = await at.ask({ method, target, body: bytes }, { principal: "User:ANONYMOUS", host: "127.0.0.1" });
    const text = Buffer.from(answer.body).toString();
    return { status: answer.status, body: /\/schema($|\?)/.test(target) && answer.status === 200 ? text : JSON.parse(text) };
  }

  /** Moves the clock until it settles. */
  async finish<Value>(work: Promise<Value>): Promise<Value> {
    let isOver = false;
    const end = () => {
      isOver = true;
    };
    work.then(end, end);
    for (await this.pass(0); !isOver;) await this.pass(50);
    return work;
  }

  /** Before and after that time, all that waits for no timer runs to its end. */
  async pass(forMs: number): Promise<void> {
    await new Promise(setImmediate);
    await this.api.clock.advance(forMs);
    await new Promise(setImmediate);
  }

  ask(line: string, body?: unknown, at = this.owner): Promise<Answered> {
    return this.finish(this.begin(line, body, at));
  }

  /** The body of an answer that must succeed. */
  async get(line: string, body?: unknown, at = this.owner): Promise<Answered["body"]> {
    const answer = await this.ask(line, body, at);
    if (answer.status !== 200) throw new Error(`${line}: ${JSON.stringify(answer.body)}`);
    return answer.body;
  }

  async errorOf(line: string, body?: unknown, at = this.owner): Promise<number | undefined> {
    return (await this.ask(line, body, at)).body.error_code;
  }

  async register(subject: string, schema: string, more: object = {}): Promise<number> {
    return (await this.get(`POST /subjects/${encodeURIComponent(subject)}/versions`, { schema, ...more })).id;
  }

  /** As another registry writes: key and value as text or as objects. It creates the topic without Weir's setting. */
  async writeForeign(...records: (readonly [unknown, unknown])[]): Promise<void> {
    if (!this.metadata.topics.has(SCHEMAS_TOPIC)) this.metadata.addTopic(SCHEMAS_TOPIC, 1, { "cleanup.policy": "compact" });
    const toBytes = (part: unknown) => (part === null ? null : Buffer.from(typeof part === "string" ? part : JSON.stringify(part)));
    const log = (await this.api.partitions.open(this.topicId, 0)) as PartitionLog;
    const plain = records.map(([key, value]) => ({ key: toBytes(key), value: toBytes(value) }));
    log.append(buildPlainBatch(plain, 1, tableCrc32c), this.storage.tryReserve(1, 1)!, 1);
    this.storage.release();
  }

  async adopt(): Promise<void> {
    const sets = [{ name: "weir.schema.registry", expected: undefined, value: "true" }];
    await this.metadata.alterConfigs([{ resource: { kind: "topic", topicId: this.topicId }, sets }]);
  }

  /** Keys and values as text. */
  listRecords(): [string, string | null][] {
    const toText = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString();
    return this.storage
      .stream(this.topicId, 0)
      .batches.flatMap(({ bytes }) => [...iterateRecords(bytes, 0)].map(({ key, value }) => [toText(key), toText(value)] as never));
  }

  /** A new cluster whose topic is this one after log compaction, without its tombstones. */
  async compacted(): Promise<RegistryWorld> {
    const last = new Map<string, string | null>();
    for (const [key, value] of this.listRecords()) {
      last.delete(key);
      last.set(key, value);
    }
    const world = new RegistryWorld();
    await world.writeForeign([{ keytype: "NOOP", magic: 0 }, null], ...[...last].filter(([, value]) => value !== null));
    await world.adopt();
    for (const [name, notes] of this.metadata.configs) world.metadata.configs.set(name, new Map(notes));
    return world;
  }
}

/** A SCHEMA record in Confluent's format. */
export function stored(subject: string, version: number, id: number, schema: string, more: object = {}) {
  return [
    { keytype: "SCHEMA", subject, version, magic: 1 },
    { subject, version, id, schema, deleted: false, ...more },
  ] as const;
}
