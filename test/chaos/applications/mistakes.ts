/**
 * Mistakes of applications that cause no error, or an error that is easy to misread. No name reveals its mistake, so that a reader can
 * diagnose them from the console. An application's name is its client id, and the first application's name is also the group id.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Application, Behaviour, Library, Settings } from "./application.ts";
import type { Stage } from "./stage.ts";

/** The addresses of two more listeners. One needs a login, and the other advertises a closed port. */
export interface Listeners {
  readonly secured: string;
  readonly misadvertised: string;
}

export interface Mistake {
  readonly title: string;
  /** The codes of the findings that fit. Without codes and `error`, nothing may be found. */
  readonly codes: readonly string[];
  /** An error that names the mistake too, and what its reason and remedy must say. */
  readonly error?: { readonly name: RegExp; readonly advice: RegExp };
  /** "APPLICATION TOPIC", and a second application and topic if the mistake has them. */
  readonly casts: Partial<Record<Library, string>>;
  /** Starts the clients. The result tells whether they have seen the mistake happen. */
  make(scene: Scene): Promise<() => boolean>;
}

const EARLIEST = { "auto.offset.reset": "earliest" };
const SHORT_SESSION = { "session.timeout.ms": 6_000, "heartbeat.interval.ms": 2_000 };
const RECORD = '{"amount":12}';
const FEED_MS = 3_000;
const PASSWORD = "password-of-a-test";

/** One mistake with one library. */
export class Scene {
  readonly applications: Application[] = [];
  readonly stage: Stage;
  readonly listeners: Listeners;
  readonly library: Library;
  readonly name: string;
  readonly topic: string;
  readonly otherName: string;
  readonly otherTopic: string;

  constructor(stage: Stage, listeners: Listeners, library: Library, cast: string) {
    this.stage = stage;
    this.listeners = listeners;
    this.library = library;
    const [name = "", topic = "", otherName = name, otherTopic = topic] = cast.split(" ");
    this.name = name;
    this.topic = topic;
    this.otherName = otherName;
    this.otherTopic = otherTopic;
  }

  /** Creates a topic with five records in each partition. The result adds one to each. */
  async fill(partitionCount = 2, topic = this.topic): Promise<() => Promise<void>> {
    const partitions = Array.from({ length: partitionCount }, (_, partition) => partition);
    await this.stage.createTopic(topic, partitionCount);
    await this.stage.write(topic, partitions, Array<string>(5).fill(RECORD));
    return () => this.stage.write(topic, partitions, [RECORD]);
  }

  /** Creates a topic that keeps getting records. */
  async feed(partitionCount = 2, topic = this.topic): Promise<void> {
    this.stage.repeat(FEED_MS, await this.fill(partitionCount, topic));
  }

  consumer(behaviour: Partial<Behaviour> = {}, settings: Settings = EARLIEST, name = this.name): Application {
    return this.#define(name, { role: "consumer", topic: this.topic, ...behaviour }, { "group.id": this.name, ...settings });
  }

  producer(behaviour: Partial<Behaviour>, settings: Settings = {}): Application {
    return this.#define(this.name, { role: "producer", topic: this.topic, ...behaviour }, settings);
  }

  #define(name: string, behaviour: Behaviour, settings: Settings): Application {
    const application = this.stage.define(this.library, name, behaviour, { "client.id": name, ...settings });
    this.applications.push(application);
    return application;
  }

  /** Starts an instance, and another one whenever it has ended. */
  supervise(application: Application, pauseMs: number): void {
    this.stage.repeat(pauseMs, () => application.start().ended);
  }
}

async function startPoisoned(scene: Scene, behaviour: Partial<Behaviour>): Promise<() => boolean> {
  const addRecords = await scene.fill();
  await scene.stage.write(scene.topic, [1], ["amount;12"]);
  scene.stage.repeat(FEED_MS, addRecords);
  const consumer = scene.consumer({ commits: "next", ...behaviour });
  scene.supervise(consumer, 10_000);
  return () => consumer.count("poison", /^1 5$/) >= 3 && consumer.count("committed", /^0 /) >= 3;
}

async function shareGroupId(scene: Scene): Promise<readonly [Application, Application]> {
  for (const topic of new Set([scene.topic, scene.otherTopic])) await scene.feed(2, topic);
  const pair = [scene.consumer(), scene.consumer({ topic: scene.otherTopic }, EARLIEST, scene.otherName)] as const;
  for (const application of pair) application.start();
  return pair;
}

const GROUP_MISTAKES: readonly Mistake[] = [
  {
    title: "slow processing, classic protocol",
    codes: ["group-rebalancing"],
    casts: { Java: "invoice-renderer invoices", librdkafka: "image-tagger images" },
    async make(scene) {
      await scene.feed();
      const settings = { ...EARLIEST, ...SHORT_SESSION, "max.poll.interval.ms": 8_000 };
      const consumer = scene.consumer({ commits: "next", workMs: 12_000 }, settings);
      consumer.start();
      return () => consumer.count("lost") >= 2;
    },
  },
  {
    title: "slow processing, consumer protocol",
    codes: ["group-rebalancing"],
    casts: { Java: "contract-signer contracts", librdkafka: "video-encoder videos" },
    async make(scene) {
      await scene.feed();
      const settings = { ...EARLIEST, "group.protocol": "consumer", "max.poll.interval.ms": 8_000 };
      const slow = scene.consumer({ commits: "next", workMs: 12_000 }, settings);
      slow.start();
      // Without a second member, the short `offsets.retention.minutes` would remove the offsets.
      scene.consumer({ commits: "next" }, settings).start();
      return () => slow.count("lost") >= 2;
    },
  },
  {
    title: "a member is paused again and again",
    codes: ["group-rebalancing"],
    casts: { Java: "route-planner routes" },
    async make(scene) {
      const { stage } = scene;
      await scene.feed();
      const consumer = scene.consumer({}, { ...EARLIEST, ...SHORT_SESSION });
      const paused = stage.spawn(scene.library);
      consumer.start({}, paused);
      stage.repeat(0, async () => {
        const before = consumer.count("assigned");
        await stage.waitUntil(() => consumer.count("assigned") > before, 30_000);
        await stage.pause(4_000);
        paused.program.signal("SIGSTOP");
        await stage.pause(10_000);
        paused.program.signal("SIGCONT");
      });
      return () => consumer.count("lost") >= 2;
    },
  },
  {
    title: "a member is killed again and again",
    codes: ["group-rebalancing"],
    casts: { librdkafka: "fraud-scorer card-payments" },
    async make(scene) {
      const { stage } = scene;
      await scene.feed();
      scene.consumer({}, { ...EARLIEST, ...SHORT_SESSION }).start();
      const consumer = scene.consumer({}, { ...EARLIEST, ...SHORT_SESSION });
      stage.repeat(8_000, async () => {
        const [before, killed] = [consumer.count("assigned"), stage.spawn(scene.library)];
        consumer.start({}, killed);
        await stage.waitUntil(() => consumer.count("assigned") > before);
        await stage.pause(4_000);
        await killed.program.kill();
      });
      return () => consumer.count("assigned") >= 3;
    },
  },
  {
    title: "two instances with one group.instance.id",
    codes: ["group-rebalancing"],
    error: { name: /^FENCED_INSTANCE_ID$/, advice: /group\.instance\.id/ },
    casts: { Java: "stock-keeper stock-moves", librdkafka: "price-updater prices" },
    async make(scene) {
      await scene.feed();
      const consumer = scene.consumer({}, { ...EARLIEST, "group.instance.id": `${scene.name}-0` });
      for (const pauseMs of [10_000, 12_000]) scene.supervise(consumer, pauseMs);
      return () => consumer.count("error", /fenced/i) >= 2;
    },
  },
  {
    title: "assign() with another's group id",
    codes: [],
    error: { name: /^UNKNOWN_MEMBER_ID$/, advice: /assign/ },
    casts: { Java: "ledger-export bookings ledger", librdkafka: "visit-report visits visit-counter" },
    async make(scene) {
      await scene.feed();
      const settings = { ...EARLIEST, "group.id": scene.otherName };
      const owner = scene.consumer({}, settings, scene.otherName);
      const job = scene.consumer({ assigns: true, commits: "next" }, settings);
      owner.start();
      void scene.stage.waitUntil(() => owner.count("read") > 0).then((isSo) => isSo && job.start());
      return () => job.count("error", /CommitFailed|UNKNOWN_MEMBER_ID/) >= 2;
    },
  },
  {
    title: "a commit that is one too low",
    codes: ["group-commits-too-low"],
    casts: { Java: "refund-handler refunds", librdkafka: "badge-printer badges" },
    async make(scene) {
      const addRecords = await scene.fill();
      const consumer = scene.consumer({ commits: "last" });
      consumer.start();
      void scene.stage.background(async () => {
        await scene.stage.waitUntil(() => consumer.count("committed") > 0);
        for (let round = 0; round < 4 && (await scene.stage.pause(12_000)); round++) await addRecords();
      });
      return () => consumer.count("read", / 8$/) === 2 && consumer.count("committed", / 8$/) === 2;
    },
  },
  {
    title: "control: two applications share a topic's records, which may be intended",
    codes: [],
    casts: { Java: "welcome-mailer signups crm-sync", librdkafka: "review-indexer reviews rating-aggregator" },
    async make(scene) {
      const pair = await shareGroupId(scene);
      // From offset 20 on, each reads only one of the two partitions.
      return () => pair.every((application) => application.count("read", / 20$/) === 1);
    },
  },
  {
    title: "two applications with one group id, different topics",
    codes: ["group-partitions-unassigned"],
    casts: { KafkaJS: "cart-service carts wishlist-service wishlists" },
    async make(scene) {
      const pair = await shareGroupId(scene);
      // The leader of KafkaJS spreads only its own topic over all members. So three of the four partitions stay unread.
      return () => pair[0].count("read", / 20$/) + pair[1].count("read", / 20$/) === 1;
    },
  },
  {
    title: "control: two applications with one group id read all of their different topics",
    codes: [],
    casts: { Java: "parcel-tracker parcels customs-filer declarations", librdkafka: "ticket-router tickets survey-sender surveys" },
    async make(scene) {
      const pair = await shareGroupId(scene);
      return () => pair[0].count("read", / 20$/) + pair[1].count("read", / 20$/) === 4;
    },
  },
  {
    title: "a poison record, with restarts",
    codes: ["group-rebalancing"],
    casts: { Java: "payout-service payouts", librdkafka: "address-checker addresses" },
    make: (scene) => startPoisoned(scene, { onPoison: "exit", batchMs: 2_000 }),
  },
  {
    title: "a poison record, retried by seek",
    codes: ["group-stuck"],
    casts: { Java: "tax-calculator sales", librdkafka: "coupon-issuer coupons" },
    make: (scene) => startPoisoned(scene, { onPoison: "seek" }),
  },
  {
    title: "expired offsets",
    codes: ["group-offsets-expired"],
    casts: { Java: "payroll-run timesheets", librdkafka: "royalty-report plays" },
    async make(scene) {
      await scene.fill();
      const consumer = scene.consumer({ commits: "next" });
      void scene.stage.background(async () => {
        const first = consumer.start();
        await scene.stage.waitUntil(() => consumer.count("committed", / 5$/) === 2);
        await first.stop();
        if (await scene.stage.pause(85_000)) consumer.start();
      });
      return () => consumer.count("read", /^0 0$/) === 2;
    },
  },
  {
    title: "a new group begins at the end",
    codes: ["group-began-at-end"],
    casts: { Java: "catalog-loader products", librdkafka: "branch-locator branches" },
    async make(scene) {
      await scene.fill();
      await scene.stage.write(scene.topic, [0, 1], Array<string>(200).fill(RECORD));
      const consumer = scene.consumer({}, {});
      void scene.stage.pause(15_000).then((isOn) => isOn && consumer.start());
      return () => consumer.count("assigned") >= 2 && consumer.count("read") === 0;
    },
  },
  {
    title: "control: a sink that commits every ten minutes",
    codes: [],
    casts: { Java: "lake-writer page-views", librdkafka: "metrics-archiver measurements" },
    async make(scene) {
      await scene.feed();
      const sink = scene.consumer({ commits: "next", commitMs: 600_000 });
      sink.start();
      return () => sink.count("committed") > 0 && sink.count("read") > 30;
    },
  },
];

const OTHER_MISTAKES: readonly Mistake[] = [
  {
    title: "a transaction times out",
    codes: [],
    error: {
      name: /^(?:PRODUCER_FENCED|INVALID_PRODUCER_EPOCH|INVALID_TXN_STATE)$/,
      advice: /^(?!another producer).*(?:timed out|timeout)/,
    },
    casts: { Java: "settlement-writer settlements", librdkafka: "loyalty-booker points" },
    async make(scene) {
      await scene.stage.createTopic(scene.topic, 1);
      const producer = scene.producer({ workMs: 20_000 }, { "transactional.id": `${scene.name}-0`, "transaction.timeout.ms": 5_000 });
      scene.supervise(producer, 10_000);
      return () => producer.count("wrote") > 0 && producer.count("error", /fenced|epoch|state/i) > 0 && producer.count("committed") === 0;
    },
  },
  {
    title: "an open transaction holds a consumer back",
    codes: ["transaction-old"],
    casts: { Java: "policy-importer policies premium-calculator", librdkafka: "claim-importer claims claim-assessor" },
    async make(scene) {
      const { stage } = scene;
      const addRecords = await scene.fill(1);
      const producer = scene.producer({ workMs: 880_000 }, { "transactional.id": `${scene.name}-0`, "transaction.timeout.ms": 900_000 });
      const reader = scene.consumer({}, { ...EARLIEST, "group.id": scene.otherName, "isolation.level": "read_committed" }, scene.otherName);
      producer.start();
      reader.start();
      void stage.waitUntil(() => producer.count("wrote") > 0).then((isSo) => isSo && stage.repeat(FEED_MS, addRecords));
      return () => producer.count("wrote") === 1 && reader.count("read") === 5;
    },
  },
  {
    title: "a consumer without ACLs",
    codes: [],
    error: { name: /^(?:TOPIC|GROUP)_AUTHORIZATION_FAILED$/, advice: /grant consumer|--operation read/i },
    casts: { Java: "bonus-planner salaries", librdkafka: "churn-model subscriptions" },
    async make(scene) {
      const { name, library } = scene;
      await scene.fill();
      const file = join(scene.stage.folder.path, `${name}.password`);
      writeFileSync(file, PASSWORD, { mode: 0o600 });
      await scene.stage.run(["user", "create", name, "--password-file", file]);
      const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${name}" password="${PASSWORD}";`;
      const login = library === "Java" ? { "sasl.jaas.config": jaas } : { "sasl.username": name, "sasl.password": PASSWORD };
      const security = { "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512", ...login };
      const consumer = scene.consumer({}, { ...EARLIEST, ...security, "bootstrap.servers": scene.listeners.secured });
      consumer.start();
      return () => consumer.count("error", /authorization/i) > 0;
    },
  },
  {
    title: "a producer only gets metadata",
    codes: ["client-only-metadata"],
    casts: { Java: "till-uploader receipts", librdkafka: "door-sensor door-events" },
    async make(scene) {
      await scene.stage.createTopic(scene.topic, 2);
      const producer = scene.producer({ everyMs: 5_000 }, { "bootstrap.servers": scene.listeners.misadvertised });
      producer.start();
      return () => producer.count("error", /Timeout|TRANSPORT/) > 0 && producer.count("wrote") === 0;
    },
  },
  {
    title: "a consumer only gets metadata",
    codes: ["client-only-metadata"],
    casts: { Java: "shelf-display promotions", librdkafka: "kiosk-menu menus" },
    async make(scene) {
      await scene.fill();
      const consumer = scene.consumer({}, { ...EARLIEST, "bootstrap.servers": scene.listeners.misadvertised });
      consumer.start();
      return () => consumer.count("started") > consumer.count("ended") && consumer.count("assigned") === 0;
    },
  },
  {
    title: "one key for nearly all records",
    codes: ["topic-uneven"],
    casts: { Java: "click-collector clicks", librdkafka: "trip-recorder trips" },
    async make(scene) {
      await scene.stage.createTopic(scene.topic, 6);
      const producer = scene.producer({ keys: "one", records: 100 });
      producer.start();
      return () => producer.count("wrote") >= 1_000 && producer.countCommonest("wrote") > 0.95 * producer.count("wrote");
    },
  },
  {
    title: "timestamps in seconds",
    codes: ["topic-old-timestamps"],
    casts: { Java: "meter-reader meter-readings", librdkafka: "weather-station forecasts" },
    async make(scene) {
      await scene.stage.createTopic(scene.topic, 1);
      const producer = scene.producer({ timestamps: "seconds", records: 5 });
      producer.start();
      return () => producer.count("wrote") >= 20;
    },
  },
];

export const MISTAKES = [...GROUP_MISTAKES, ...OTHER_MISTAKES];
