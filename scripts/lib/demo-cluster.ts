/** Three brokers on loopback with the topics, users, groups and traffic of a small shop. It exists for the console's pictures. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { STANDARD_AUTHORIZER } from "../../src/config/security/authorizer-settings.ts";
import { getFreePortRun } from "../../test/support/ports.ts";
import { TemporaryFolder } from "../../test/support/temporary.ts";
import { mustRunTool } from "../../test/support/tools.ts";
import { WeirProcess, weirExecutable } from "../../test/support/weir-process.ts";

const ZONES = ["zone-a", "zone-b", "zone-c"];
const TICK_MS = 250;

const pick = <T>(choices: readonly T[]): T => choices[Math.floor(Math.random() * choices.length)]!;
const upTo = (limit: number): number => 1 + Math.floor(Math.random() * limit);
const sku = (): string => `${pick(["LAMP", "DESK", "SOFA", "RUG"])}-${100 + upTo(800)}`;

interface DemoTopic {
  readonly partitions: number;
  readonly settings?: Readonly<Record<string, string>>;
  readonly recordsPerSecond?: number;
  readonly makeValue?: (id: number) => unknown;
}

const TOPICS: Readonly<Record<string, DemoTopic>> = {
  orders: {
    partitions: 6,
    settings: { "retention.ms": "2592000000" },
    recordsPerSecond: 120,
    makeValue: (id) => ({ id, status: pick(["placed", "paid", "shipped"]), sku: sku(), quantity: upTo(4), cents: 900 + upTo(40_000) }),
  },
  "page-views": {
    partitions: 6,
    recordsPerSecond: 500,
    makeValue: () => ({ session: crypto.randomUUID(), path: `/products/${sku()}`, device: pick(["phone", "desktop"]), ms: upTo(900) }),
  },
  payments: {
    partitions: 3,
    recordsPerSecond: 60,
    makeValue: (order) => ({ order, method: pick(["card", "transfer"]), cents: upTo(40_000) }),
  },
  inventory: {
    partitions: 3,
    settings: { "cleanup.policy": "compact" },
    recordsPerSecond: 30,
    makeValue: () => ({ sku: sku(), left: upTo(200) }),
  },
  emails: { partitions: 1, recordsPerSecond: 8, makeValue: (order) => ({ order, template: pick(["receipt", "shipped"]) }) },
  "dlq.emails": { partitions: 1, settings: { "errors.deadletterqueue.group.enable": "true" } },
  customers: { partitions: 3, settings: { "cleanup.policy": "compact" } },
};

const record = (name: string, ...fields: object[]): string => JSON.stringify({ type: "record", name, namespace: "shop", fields });
const CUSTOMER = [
  { name: "id", type: "long" },
  { name: "since", type: { type: "int", logicalType: "date" } },
  { name: "address", type: "Address" },
];
const references = [{ name: "shop.Address", subject: "shop.Address", version: 1 }];

const SCHEMAS = [
  ["shop.Address", { schema: record("Address", { name: "city", type: "string" }, { name: "country", type: "string" }) }],
  ["customers-value", { schema: record("Customer", ...CUSTOMER, { name: "points", type: "int" }), references }],
  [
    "customers-value",
    {
      schema: record("Customer", ...CUSTOMER, { name: "points", type: "long" }, { name: "tier", type: "string", default: "basic" }),
      references,
    },
  ],
  [
    "payments-value",
    { schemaType: "PROTOBUF", schema: 'syntax = "proto3"; message Payment { int64 order = 1; string method = 2; int64 cents = 3; }' },
  ],
  ["emails-value", { schemaType: "JSON", schema: '{"type": "object", "required": ["order", "template"]}' }],
] as const;

const GROUPS = [
  { groupId: "billing", topics: ["orders", "payments"], members: 2 },
  { groupId: "analytics", topics: ["page-views"], members: 1 },
  { groupId: "warehouse", topics: ["orders", "inventory"], members: 1 },
];

const ROLES = [
  ["checkout", "producer", ["orders", "payments"]],
  ["billing", "consumer", ["orders", "payments"]],
  ["analytics", "consumer", ["page-views"]],
  ["on-call", "operator", []],
  ["prometheus", "viewer", []],
] as const;

export class DemoCluster {
  readonly user = "admin";
  readonly password = crypto.randomUUID();
  readonly #cleanup = new AsyncDisposableStack();
  readonly #folder = this.#cleanup.use(new TemporaryFolder("demo")).path;
  readonly #brokers: WeirProcess[] = [];

  get origin(): string {
    return `http://127.0.0.1:${this.#brokers[0]?.httpPort}`;
  }

  async start(): Promise<void> {
    await this.#startBrokers();
    for (const [name, { partitions, settings }] of Object.entries(TOPICS))
      await this.#call("POST", "/topics", { name, partitions, settings });
    await this.#addUsers();
    await this.#addSchemas();
    await this.#startTraffic();
    await this.#rejectEmails();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanup.disposeAsync();
  }

  async #startBrokers(): Promise<void> {
    const folder = this.#folder;
    writeFileSync(join(folder, "password"), this.password, { mode: 0o600 });
    const args = ["--add-scram", `SCRAM-SHA-512=[name=${this.user},password-file=${join(folder, "password")}]`];
    const starts = ZONES.map(async (zone, index) => {
      const kafkaPort = getFreePortRun(1);
      const settings = {
        "node.id": `${index + 1}`,
        "broker.rack": zone,
        listeners: `SASL_PLAINTEXT://127.0.0.1:${kafkaPort}`,
        wal: `file:wal-${index + 1}?size=128MiB`,
        "cluster.brokers": "many",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "authorizer.class.name": STANDARD_AUTHORIZER,
        "super.users": `User:${this.user}`,
        "group.initial.rebalance.delay.ms": "0",
      };
      this.#brokers[index] = this.#cleanup.use(await WeirProcess.start({ folder, kafkaPort, settings, args, readyTimeoutMs: 60_000 }));
    });
    await Promise.allSettled(starts);
    await Promise.all(starts);
  }

  async #call(method: string, path: string, body?: unknown, root = "/api/v1"): Promise<void> {
    const headers = { authorization: `Basic ${btoa(`${this.user}:${this.password}`)}`, "content-type": "application/json" };
    const answer = await fetch(`${this.origin}${root}${path}`, { method, headers, body: body === undefined ? null : JSON.stringify(body) });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${method} ${path}: ${text}`);
  }

  async #addSchemas(): Promise<void> {
    for (const [subject, body] of SCHEMAS) await this.#call("POST", `/subjects/${subject}/versions`, body, "/registry");
    const customer = { id: 4711, since: "2024-03-18", address: { city: "Lyon", country: "FR" }, points: 1250, tier: "gold" };
    await this.#call("POST", "/topics/customers/records?partition=0&key=customer-4711&valueSubject=customers-value", customer);
  }

  async #addUsers(): Promise<void> {
    for (const [name, role, topics] of ROLES) {
      const scope = [...topics.map((name) => ({ resource: "TOPIC", name })), ...(role === "consumer" ? [{ resource: "GROUP", name }] : [])];
      await this.#call("POST", "/access/users", { name, password: crypto.randomUUID() });
      await this.#call("POST", "/access/roles/grant", { role, principal: `User:${name}`, scope });
    }
    await this.#call("PUT", "/access/quotas", { entity: { user: "analytics" }, values: { consumer_byte_rate: 20_000_000 } });
    await this.#call("PUT", "/access/quotas", { entity: { user: null }, values: { producer_byte_rate: 50_000_000 } });
  }

  #connect(clientId: string): Kafka {
    const sasl = { mechanism: "scram-sha-512", username: this.user, password: this.password } as const;
    return new Kafka({ clientId, brokers: this.#brokers.map(({ bootstrap }) => bootstrap), sasl, logLevel: logLevel.NOTHING });
  }

  async #startTraffic(): Promise<void> {
    const producer = this.#connect("checkout").producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();
    let isRunning = true;
    let id = 480_000;
    const produce = async () => {
      while (isRunning) {
        const seconds = performance.now() / 1000;
        const share = (TICK_MS / 1000) * (1 + 0.25 * Math.sin(seconds / 19) + 0.12 * Math.sin(seconds / 7));
        const topicMessages = Object.entries(TOPICS).map(([topic, { recordsPerSecond = 0, makeValue }]) => ({
          topic,
          messages: Array.from({ length: Math.round(recordsPerSecond * share) }, () => ({
            key: `customer-${1000 + upTo(8000)}`,
            value: JSON.stringify(makeValue?.(id++)),
            headers: { source: pick(["web", "app"]) },
          })),
        }));
        await Promise.all([
          producer.sendBatch({ topicMessages: topicMessages.filter(({ messages }) => messages.length > 0) }),
          Bun.sleep(TICK_MS),
        ]);
      }
    };
    const producing = produce();
    this.#cleanup.defer(async () => {
      isRunning = false;
      await producing;
      await producer.disconnect();
    });
    const joins = GROUPS.flatMap(({ groupId, topics, members }) =>
      Array.from({ length: members }, async (_, index) => {
        const consumer = this.#connect(`${groupId}-${index + 1}`).consumer({ groupId, minBytes: 1_000_000, maxWaitTimeInMs: 1000 });
        this.#cleanup.defer(() => consumer.disconnect());
        await consumer.subscribe({ topics, fromBeginning: true });
        await consumer.run({ eachBatch: async () => {} });
      }),
    );
    await Promise.all(joins);
  }

  /** A share group with a few dead letters and a growing backlog. */
  async #rejectEmails(): Promise<void> {
    const file = join(this.#folder, "client.properties");
    const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${this.user}" password="${this.password}";`;
    writeFileSync(file, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=${jaas}\n`, { mode: 0o600 });
    const weir = (words: string) =>
      mustRunTool([weirExecutable, ...words.split(" "), "--bootstrap-server", this.#brokers[0]!.bootstrap, "--command-config", file]);
    await weir("config set group mailer errors.deadletterqueue.topic.name=dlq.emails errors.deadletterqueue.copy.record.enable=true");
    await weir("consume emails --share-group mailer --max-messages 4 --acknowledge reject");
  }
}
