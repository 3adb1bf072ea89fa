/**
 * The clients of share groups: writers, members that come and go, and an operator who watches the start offsets, deletes records and resets
 * groups. The seed picks each group's settings. After the faults the members accept everything, and every start offset must reach its log's end.
 */
import { type Job, JobLog, Queue, Round, type ShareGroupRules } from "../../checkers/share-model.ts";
import { judgeQueue } from "../../checkers/share-verdict.ts";
import type { ClientPlace } from "../sim-clients.ts";
import type { Workload, WorkloadContext } from "../workload.ts";
import { JobWriter } from "./job-writer.ts";
import { ShareAdmin } from "./share-admin.ts";
import { ShareMember } from "./share-member.ts";

export interface SharesPlan {
  readonly groups: number;
  /** Of each group. */
  readonly members: number;
  /** One topic for each. Records of a "trimmed" topic fall to retention and DeleteRecords. */
  readonly topics: readonly ("kept" | "compacted" | "trimmed")[];
  readonly hasTransactions: boolean;
  /** The brokers' clocks must be right for it. */
  readonly hasDelays: boolean;
  /** A member's life, on average. */
  readonly lifeMs: number;
  /** Between two looks of the operator, on average. */
  readonly checkIntervalMs: number;
  /** Of 100 looks, so many are followed by a reset. */
  readonly resetPercent: number;
  /** Of a round of `soak.ts --queues`, so many seeds run this. */
  readonly soakShare: number;
}

const TOPIC_SETTINGS = {
  kept: {},
  compacted: { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0, "segment.ms": 300, "delete.retention.ms": 10_000 },
  trimmed: { "retention.ms": 15_000, "segment.ms": 1_000 },
};
const LETTERS = "dlq.jobs";
const LETTER_PARTITIONS = 2;
const DELETE_RECORDS_PERCENT = 30;
/** A reset goes back by at most so many offsets. */
const DEEPEST_RESET = 60;
const DRAIN_BOUND_MS = 150_000;
const POLL_MS = 500;

interface Group {
  readonly queues: readonly Queue[];
  /** Its members end, and no new ones begin. */
  isPaused: boolean;
  livingMembers: number;
}

export class SimShares implements Workload {
  readonly #context: WorkloadContext;
  readonly #plan: SharesPlan;
  readonly #jobs: Job[] = [];
  readonly #logs: JobLog[] = [];
  readonly #groups: Group[] = [];
  /** The writers and the operator. */
  #changingClients = 0;
  #isDraining = false;
  #isDrained = false;

  constructor(context: WorkloadContext, plan: SharesPlan) {
    this.#context = context;
    this.#plan = plan;
  }

  async prepare(driver: ClientPlace): Promise<void> {
    const admin = new ShareAdmin(driver);
    for (const topic of this.#plan.topics) {
      const { partitions } = this.#context.scenario;
      const topicId = await admin.createTopic(topic, partitions, TOPIC_SETTINGS[topic]);
      for (let index = 0; index < partitions; index++) this.#logs.push(new JobLog(topic, topicId, index, topic === "compacted"));
    }
    await admin.createTopic(LETTERS, LETTER_PARTITIONS, { "errors.deadletterqueue.group.enable": true });
    for (let index = 0; index < this.#plan.groups; index++) await this.#addGroup(admin, `workers-${index}`);
    admin.close();
  }

  start(): void {
    const { lasting, place, begin, scenario } = this.#context;
    const { members, hasTransactions, hasDelays } = this.#plan;
    const change = (name: string, work: Promise<void>): void => {
      this.#changingClients++;
      const counted = work.finally(() => this.#changingClients--);
      begin(name, counted);
    };
    for (const transactionalId of hasTransactions ? [null, "job-writer"] : [null]) {
      const name = transactionalId === null ? "job-writer" : "job-transactions";
      const writer = new JobWriter({
        place: place(name, 2 * scenario.pauseMs),
        logs: this.#logs,
        jobs: this.#jobs,
        transactionalId,
        hasDelays,
      });
      const writing = writer.run(() => this.#isDraining);
      change(name, writing);
    }
    for (const [number, group] of this.#groups.entries())
      for (let index = number * members; index < (number + 1) * members; index++)
        begin(`share-member-${index}`, this.#live(lasting("share-member", index), group));
    change("share-operator", this.#operate(place("share-operator")));
  }

  stop(): void {
    this.#isDraining = true;
  }

  async settle(driver: ClientPlace): Promise<void> {
    const { history, process } = driver;
    const admin = new ShareAdmin(driver);
    const endMs = history.nowMs + DRAIN_BOUND_MS;
    while (this.#changingClients > 0 && history.nowMs < endMs) await process.clock.sleep(POLL_MS);
    for (const group of this.#groups) {
      for (const queue of group.queues) {
        const end = await admin.readOffset(queue.log, "end");
        for (; queue.round.reached < end && history.nowMs < endMs; await process.clock.sleep(POLL_MS)) await this.#look(admin, group);
        if (queue.round.reached < end) history.find("stuck", `${queue.name} stays at ${queue.round.reached}, and the log ends at ${end}`);
      }
    }
    admin.close();
    this.#isDrained = true;
  }

  async checkAfterRestart(driver: ClientPlace): Promise<void> {
    const { history } = driver;
    const admin = new ShareAdmin(driver);
    for (const { queues } of this.#groups) {
      for (const [index, start] of (await admin.readStarts(queues)).entries()) {
        const { name, round } = queues[index]!;
        if (start < round.reached)
          history.find("undone-acknowledgement", `${name} begins at ${start} after a restart, not at ${round.reached}`);
      }
    }
    for (let partition = 0; partition < LETTER_PARTITIONS; partition++) await this.#readLetters(admin, partition);
    admin.close();
    for (const { queues } of this.#groups) for (const queue of queues) judgeQueue(queue, history);
  }

  async #addGroup(admin: ShareAdmin, groupId: string): Promise<void> {
    const { random, scenario } = this.#context;
    const rules: ShareGroupRules = {
      groupId,
      lockMs: Math.max(1_000, random.pick([4, 10]) * scenario.pauseMs),
      deliveryLimit: random.pick([2, 3, 5]),
      isReadCommitted: this.#plan.hasTransactions && random.chance(70),
      startsAtLatest: random.chance(30),
      isDelayed: this.#plan.hasDelays && random.chance(70),
      hasDeadLetters: random.chance(75),
    };
    await admin.configureGroup(groupId, {
      "share.record.lock.duration.ms": rules.lockMs,
      "share.delivery.count.limit": rules.deliveryLimit,
      "share.isolation.level": rules.isReadCommitted ? "read_committed" : "read_uncommitted",
      "share.auto.offset.reset": rules.startsAtLatest ? "latest" : "earliest",
      "share.partition.max.record.locks": random.pick([100, 2_000]),
      ...(rules.isDelayed ? { "weir.delayed.delivery": true } : {}),
      ...(rules.hasDeadLetters ? { "errors.deadletterqueue.topic.name": LETTERS } : {}),
      "errors.deadletterqueue.copy.record.enable": random.chance(50),
    });
    this.#groups.push({ queues: this.#logs.map((log) => new Queue(rules, log)), isPaused: false, livingMembers: 0 });
  }

  /** One member after the other. */
  async #live(place: ClientPlace, group: Group): Promise<void> {
    const { history, process } = place;
    const isDraining = (): boolean => this.#isDraining;
    for (let life = 1; !this.#isDrained; life++) {
      while (group.isPaused) await process.clock.sleep(POLL_MS);
      const endMs = history.nowMs + process.random.nextFloat() * 2 * this.#plan.lifeMs;
      const member = new ShareMember({ place, memberId: `${process.name}.${life}`, queues: group.queues, jobs: this.#jobs, isDraining });
      group.livingMembers++;
      await member.run(() => this.#isDrained || group.isPaused || (history.nowMs > endMs && !this.#isDraining));
      group.livingMembers--;
    }
  }

  async #operate(place: ClientPlace): Promise<void> {
    const { random, clock } = place.process;
    const admin = new ShareAdmin(place);
    while (!this.#isDraining) {
      await clock.sleep(random.nextFloat() * 2 * this.#plan.checkIntervalMs);
      const group = random.pick(this.#groups);
      const queue = random.pick(group.queues);
      await this.#look(admin, group);
      if (queue.log.topic === "trimmed" && random.chance(DELETE_RECORDS_PERCENT))
        await admin.deleteRecords(queue.log, Math.max(0, (await admin.readOffset(queue.log, "end")) - random.nextInt(5)));
      if (queue.round.reached >= 0 && random.chance(this.#plan.resetPercent)) await this.#reset(place, admin, group, queue);
    }
    admin.close();
  }

  /** The log's start is read afterwards, so it covers every record that was dropped for lying below it. */
  async #look(admin: ShareAdmin, { queues }: Group): Promise<void> {
    const starts = await admin.readStarts(queues);
    const atMs = this.#context.history.nowMs;
    for (const [index, { log, round }] of queues.entries()) {
      const start = starts[index]!;
      if (start > round.reached)
        round.progress.push({ atMs, start, logStart: log.topic === "trimmed" ? await admin.readOffset(log, "start") : 0 });
    }
  }

  async #reset(place: ClientPlace, admin: ShareAdmin, group: Group, queue: Queue): Promise<void> {
    const { random, clock, scheduler } = place.process;
    const mayBeMissed = place.routes !== undefined && !place.history.isCalm;
    group.isPaused = true;
    while (group.livingMembers > 0) await clock.sleep(POLL_MS);
    if (queue.rules.startsAtLatest && random.chance(50)) {
      await admin.deleteStarts(queue);
      for (const { log, rounds } of group.queues) if (log.topic === queue.log.topic) rounds.push(new Round(undefined, mayBeMissed));
    } else {
      const start = Math.max(0, (await admin.readOffset(queue.log, "end")) - random.nextInt(DEEPEST_RESET));
      await admin.alterStart(queue, start);
      queue.rounds.push(new Round(start, mayBeMissed));
    }
    scheduler.remember(`${queue.name} is reset to ${queue.round.start ?? "nothing"}`);
    group.isPaused = false;
  }

  async #readLetters(admin: ShareAdmin, partition: number): Promise<void> {
    const queues = this.#groups.flatMap((group) => group.queues);
    for (const { value, headers } of await admin.readAll({ topic: LETTERS, partition })) {
      const read = (name: string): string => headers[`__dlq.errors.${name}`] ?? "";
      const queue = queues.find(({ name }) => name === `${read("group")} on ${read("topic")}-${read("partition")}`);
      const offset = Number(read("offset"));
      const isCopy = value === null || value === (queue?.log.jobs.get(offset)?.value ?? value);
      if (queue !== undefined && isCopy && queue.log.partition % LETTER_PARTITIONS === partition) queue.letters.add(offset);
      else this.#context.history.find("corrupt-value", `${LETTERS}-${partition} has the letter ${value} ${JSON.stringify(headers)}`);
    }
  }
}
