/** Applications that work as their authors intend, but pause, wait, end or commit seldom. */
import type { Behaviour, Library, Settings } from "./application.ts";

export interface Unusual {
  readonly name: string;
  readonly library: Library;
  readonly behaviour: Behaviour;
  readonly settings: Settings;
  /** The first start. */
  readonly afterMs?: number;
  /** It ends after this time. With `pauseMs`, it starts again after that pause. */
  readonly runsMs?: number;
  readonly pauseMs?: number;
  /** It ends without closing its client. */
  readonly isKilled?: true;
}

type Schedule = Pick<Unusual, "afterMs" | "runsMs" | "pauseMs" | "isKilled"> & Partial<Pick<Unusual, "library">>;

const MINUTE_MS = 60_000;

/** The partition counts. Each topic begins with a few records. Those of `PURGED_TOPIC` are deleted after its group has ended. */
export const TOPICS = { orders: 2, retries: 1, "rare-retries": 1, renders: 2, bursts: 2, lake: 1, reports: 1, countries: 1, trial: 1 };
export const PURGED_TOPIC = "trial";

function producer(name: string, topic: string, behaviour: Partial<Behaviour>, settings: Settings = {}, schedule: Schedule = {}): Unusual {
  return { name, library: "librdkafka", behaviour: { role: "producer", topic, ...behaviour }, settings, ...schedule };
}

function consumer(name: string, topic: string, behaviour: Partial<Behaviour>, settings: Settings = {}, schedule: Schedule = {}): Unusual {
  const all = { "group.id": name, "auto.offset.reset": "earliest", ...settings };
  return { name, library: "librdkafka", behaviour: { role: "consumer", topic, ...behaviour }, settings: all, ...schedule };
}

const transactional = (id: string): Settings => ({ "transactional.id": id, "transaction.timeout.ms": 15 * MINUTE_MS });
const PATIENT = { "max.poll.interval.ms": 15 * MINUTE_MS };
const COMMITS = { commits: "next" } as const;
const RETRIES = { ...COMMITS, delayMs: 10 * MINUTE_MS };
const LONG_JOBS = { ...COMMITS, workMs: 7 * MINUTE_MS };
const EACH_MINUTE = { runsMs: 15_000, pauseMs: 45_000 };

export const UNUSUAL: readonly Unusual[] = [
  producer("shop", "orders", { keys: "many", everyMs: 2_000 }),
  producer("failed-orders", "retries", { everyMs: 5_000 }),
  producer("failed-refunds", "rare-retries", { everyMs: 12 * MINUTE_MS }),
  producer("studio", "renders", { keys: "many", records: 4, everyMs: 2 * MINUTE_MS }),
  producer("hourly-import", "bursts", { keys: "many", records: 2_000, everyMs: 10 * MINUTE_MS }),
  producer("checkpointed-sink", "lake", { records: 20, workMs: 3 * MINUTE_MS }, transactional("sink-0")),
  producer("ledger-close", "lake", { workMs: 12 * MINUTE_MS }, transactional("ledger-0")),
  producer("cron-producer", "reports", {}, {}, { runsMs: 3_000, pauseMs: MINUTE_MS }),
  producer("cron-transaction", "reports", {}, transactional("cron-0"), { runsMs: 5_000, pauseMs: 2 * MINUTE_MS }),

  consumer("retry-by-pause", "retries", { ...RETRIES, waits: "pause" }),
  consumer("retry-by-seek", "retries", { ...RETRIES, waits: "seek" }),
  consumer("retry-by-sleep", "retries", RETRIES, PATIENT),
  consumer("rare-retry", "rare-retries", { ...RETRIES, waits: "pause" }),
  consumer("renderer", "renders", LONG_JOBS, PATIENT),
  consumer("background-renderer", "renders", { ...LONG_JOBS, waits: "pause" }),
  // The second worker's join waits for the first one's job.
  consumer("encoder", "renders", LONG_JOBS, PATIENT),
  consumer("spare-encoder", "renders", LONG_JOBS, { ...PATIENT, "group.id": "encoder" }, { afterMs: 3 * MINUTE_MS }),
  consumer("slow-sink", "orders", { ...COMMITS, commitMs: 10 * MINUTE_MS }),
  consumer("daily-sink", "orders", { ...COMMITS, commitMs: 24 * 60 * MINUTE_MS }, { "group.protocol": "consumer" }),
  consumer("own-offsets", "orders", {}, { "enable.auto.commit": false }),
  consumer("lake-reader", "lake", {}, { "isolation.level": "read_committed" }),
  consumer("import-checker", "bursts", COMMITS),
  consumer("batch-job", "orders", COMMITS, {}, EACH_MINUTE),
  consumer("idle-job", "countries", {}, {}, { runsMs: 12_000, pauseMs: 18_000 }),
  consumer("untidy-job", "countries", {}, { "session.timeout.ms": 10_000 }, { ...EACH_MINUTE, isKilled: true }),
  consumer("snapshot-job", "orders", {}, { "enable.auto.commit": false }, EACH_MINUTE),
  consumer("mailer", "orders", {}),
  consumer("peak-helper", "orders", {}, { "group.id": "mailer" }, { afterMs: MINUTE_MS, runsMs: 30_000, pauseMs: 90_000 }),
  consumer("experiment", PURGED_TOPIC, COMMITS, {}, { runsMs: 20_000 }),
  consumer("ended-dashboard", "orders", {}, {}, { library: "KafkaJS", runsMs: MINUTE_MS, isKilled: true }),
];

/** The arguments of kcat. Each line runs every two minutes. */
export const LOOKS: Readonly<Record<string, readonly string[]>> = {
  "kcat-metadata": ["-L"],
  "kcat-tail": ["-C", "-t", "orders", "-o", "-1", "-e"],
  "kcat-group": ["-G", "one-look", "-X", "auto.offset.reset=earliest", "-c", "1", "orders"],
};
