/** One round: east is lost under load, west takes over, and the clients return. Each step is one of docs/restore.md#a-second-region. */
import type { TopicResult } from "../../../src/protocol/links/link-call.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { checkOnce, checkShownLags, describeSome, findEarliestMs, findMissing } from "./checks.ts";
import { Page } from "./page.ts";
import { Client, type Seen } from "./programs.ts";
import type { Region, ShownLag } from "./region.ts";

const TOPICS = { orders: 12, payments: 3 } as const;
type Topic = keyof typeof TOPICS;
const TOPIC_NAMES = Object.keys(TOPICS) as Topic[];
const GROUP = "billing";
const NUMBERS_OF_A_PRODUCER = 1e7;
const LAG_POLL_MS = 250;

interface Results {
  readonly topics: readonly TopicResult[];
}

export interface RoundOptions {
  /** Records a second to `orders`. `payments` gets a tenth of that, in transactions. */
  readonly rate: number;
  /** Of the load, after west has got offsets of the group. */
  readonly loadMs: number;
  readonly isSilent: boolean;
}

export interface RoundFigures {
  readonly lostRecords: number;
  /** The age of the oldest acknowledged record that west lacks, when east was lost. */
  readonly lossMs: number;
  /** What the metric showed for that moment. */
  readonly shownMs: number;
  /** From the start of the failover command, until a new producer has written every partition. */
  readonly writableMs: number;
  /** And until a transaction has been committed in every partition. */
  readonly committedMs: number;
  /** And until the group has read every partition. */
  readonly readingMs: number;
  /** For how long the group had been reading the records that it has read again. */
  readonly repeatedMs: number;
  /** From east's start until the promotion has ended. */
  readonly failbackMs: number;
}

export class LostRegion {
  readonly findings: string[] = [];
  readonly page: Page;
  readonly #east: Region;
  readonly #west: Region;
  #producerCount = 0;
  #hasReverseLink = false;
  #clients = new AsyncDisposableStack();
  #acknowledged: Record<Topic, Client[]> = { orders: [], payments: [] };
  #members: Client[] = [];
  #begunAtMs = 0;
  #rate = 0;

  constructor(east: Region, west: Region) {
    this.#east = east;
    this.#west = west;
    this.page = new Page(east, west);
  }

  async setUp(): Promise<void> {
    for (const topic of TOPIC_NAMES) await this.#east.createTopic(topic, TOPICS[topic]);
    await this.page.type("link create east");
    await this.page.type("link status east");
  }

  async runRound({ rate, loadMs, isSilent }: RoundOptions): Promise<RoundFigures> {
    await using clients = new AsyncDisposableStack();
    this.#clients = clients;
    this.#acknowledged = { orders: [], payments: [] };
    this.#members = [];
    this.#begunAtMs = Date.now();
    this.#rate = rate;

    const atEast = this.#startApplications(this.#east);
    await Promise.all([atEast.orders.awaitPartitions(TOPICS.orders), atEast.payments.awaitPartitions(TOPICS.payments)]);
    await this.#awaitCopiedGroup(atEast.member);
    const shown: ShownLag[] = [];
    for (const endMs = Date.now() + loadMs; Date.now() < endMs; await Bun.sleep(LAG_POLL_MS)) shown.push(await this.#west.readLag("east"));
    for (const client of Object.values(atEast)) await client.waitUntil("runs", () => true);
    const lostAtMs = await this.#east.lose(isSilent);
    await Promise.all(Object.values(atEast).map((client) => client.abandon()));
    // By then the last bytes have arrived, and the lag only grows.
    await Bun.sleep(LAG_POLL_MS);
    const last = await this.#west.readLag("east");

    const plannedAtMs = Date.now();
    const planned = await this.page.type<Results>("link failover east --all", 2);
    const commandAtMs = Date.now();
    const done = await this.page.type<Results>("link failover east --all --accept-data-loss");
    const atWest = this.#startApplications(this.#west);
    const written = await Promise.all(TOPIC_NAMES.map((topic) => atWest[topic].awaitPartitions(TOPICS[topic])));
    const readingAtMs = await atWest.member.awaitPartitions(TOPICS.orders);

    const lost: Record<Topic, Seen[]> = { orders: [], payments: [] };
    for (const topic of TOPIC_NAMES) {
      lost[topic] = findMissing(atEast[topic].records, await this.#west.read(topic, this.#begunAtMs));
      const toShown = ({ topics }: Results, atMs: number) => ({
        atMs,
        lagMs: 1000 * (findResult(topics, topic).lossSeconds ?? Number.NaN),
      });
      this.findings.push(
        ...checkShownLags(lost[topic], [...shown, last], `for ${topic}, the metric`),
        ...checkShownLags(lost[topic], [toShown(planned, plannedAtMs), toShown(done, commandAtMs)], `for ${topic}, the failover`),
      );
    }
    const readAgain = atEast.member.records.filter(({ partition, offset }) => offset >= atWest.member.firsts.get(partition)!.offset);
    const restartedAtMs = Date.now();
    const promotedAtMs = await this.#failBack(atWest, lost);
    return {
      lostRecords: lost.orders.length + lost.payments.length,
      lossMs: Math.max(0, lostAtMs - findEarliestMs([...lost.orders, ...lost.payments])),
      shownMs: last.lagMs - (last.atMs - lostAtMs),
      writableMs: written[0]! - commandAtMs,
      committedMs: written[1]! - commandAtMs,
      readingMs: readingAtMs - commandAtMs,
      repeatedMs: Math.max(0, lostAtMs - findEarliestMs(readAgain)),
      failbackMs: promotedAtMs - restartedAtMs,
    };
  }

  #produce({ bootstrap }: Region, topic: Topic): Client {
    const first = ++this.#producerCount * NUMBERS_OF_A_PRODUCER;
    const kind = topic === "orders" ? { rate: this.#rate } : { rate: this.#rate / 10, interval: "100ms", "transactional-id": "payer" };
    const producer = this.#clients.use(new Client("produce", { bootstrap, topic, partitions: TOPICS[topic], first, ...kind }));
    this.#acknowledged[topic].push(producer);
    return producer;
  }

  #join({ bootstrap }: Region): Client {
    const member = this.#clients.use(new Client("consume", { bootstrap, topic: "orders", group: GROUP }));
    this.#members.push(member);
    return member;
  }

  #startApplications(region: Region): Applications {
    return { orders: this.#produce(region, "orders"), payments: this.#produce(region, "payments"), member: this.#join(region) };
  }

  /** Until west has offsets that the group has committed in this round. The group must not go back behind them. */
  async #awaitCopiedGroup(member: Client): Promise<void> {
    await member.awaitPartitions(TOPICS.orders);
    const read = async (): Promise<{ partition: number; committed: number }[]> =>
      JSON.parse(await this.#west.run(`group describe ${GROUP} --output json`).catch(() => "{}")).partitions ?? [];
    await askUntil(
      () => Bun.sleep(LAG_POLL_MS).then(read),
      (rows) => rows.filter(({ partition, committed }) => committed > member.firsts.get(partition)!.offset).length === TOPICS.orders,
    );
  }

  /** Answers when the promotion has ended. */
  async #failBack(atWest: Applications, lost: Record<Topic, readonly Seen[]>): Promise<number> {
    const { page } = this;
    await this.#east.start();
    if (!this.#hasReverseLink) await page.type("link create west");
    this.#hasReverseLink = true;
    const { topics } = await page.type<Results>("link resync west");
    await page.type("link status west");
    await Promise.all(Object.values(atWest).map((client) => client.stop()));
    await page.type("link verify west");
    for (const topic of TOPIC_NAMES) {
      const { keptAs = "", commonEnds = [] } = findResult(topics, topic);
      const stranded = (await this.#east.read(keptAs, this.#begunAtMs)).filter(({ partition, offset }) => offset >= commonEnds[partition]!);
      this.findings.push(
        ...describeSome(findMissing(lost[topic], stranded), `of ${topic} are neither at west nor behind the fork's common end`),
      );
      if (commonEnds.includes(0)) this.findings.push(`${topic} is copied again from ${commonEnds}`);
      await this.#east.run(`topic delete ${keptAs}`);
    }

    const [orders, member] = [this.#produce(this.#east, "orders"), this.#join(this.#east)];
    await Promise.all([orders, member].map((client) => client.awaitPartitions(TOPICS.orders)));
    const lastWriteAtMs = Math.max(...TOPIC_NAMES.map((topic) => atWest[topic].records.at(-1)!.atMs));
    // A promotion is refused for 10 s after a direct write at the source.
    await Bun.sleep(lastWriteAtMs + 10_500 - Date.now());
    await page.type("link promote west");
    const promotedAtMs = Date.now();
    const payments = this.#produce(this.#east, "payments");
    await payments.awaitPartitions(TOPICS.payments);

    const again = await page.type<Results>("link resync east");
    await page.type("link update east");
    await page.type("link status east");
    await Promise.all([orders.stop(), payments.stop()]);
    await member.waitUntil("has read all", () => findMissing(orders.records.slice(-10 * TOPICS.orders), member.records).length === 0);
    await member.stop();
    await page.type("link verify east");
    for (const { keptAs } of again.topics) await this.#west.run(`topic delete ${keptAs}`);
    await this.#checkLogs(lost);
    return promotedAtMs;
  }

  async #checkLogs(lost: Record<Topic, readonly Seen[]>): Promise<void> {
    for (const topic of TOPIC_NAMES) {
      const log = await this.#east.read(topic, this.#begunAtMs);
      const kept = findMissing(
        this.#acknowledged[topic].flatMap(({ records }) => records),
        lost[topic],
      );
      this.findings.push(...describeSome(findMissing(kept, log), `of ${topic} are missing after the failback`), ...checkOnce(log));
      if (topic !== "orders") continue;
      const [first, second, third] = this.#members.map(({ records }) => records) as [Seen[], Seen[], Seen[]];
      this.findings.push(
        ...describeSome(findMissing(log, [...first, ...second, ...third]), "were skipped by the group"),
        ...describeSome(
          second.filter(({ partition, offset }) => offset <= this.#members[0]!.firsts.get(partition)!.offset),
          "were read at west below the offsets that it had",
        ),
        ...describeSome(findMissing(third, findMissing(third, second)), "were read again after the failback"),
      );
    }
  }
}

type Applications = Readonly<Record<Topic | "member", Client>>;

function findResult(results: readonly TopicResult[], topic: string): TopicResult {
  const result = results.find((each) => each.topic === topic);
  if (result === undefined) throw new Error(`no result for ${topic} in ${JSON.stringify(results)}`);
  return result;
}
