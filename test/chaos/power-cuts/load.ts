/** The load on one broker: records, offset commits and transactions. It remembers what the broker has acknowledged, and checks it after a cut. */
import { randomBytes } from "node:crypto";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import * as requests from "./requests.ts";

const random = new SeededRandom(1);
const { TOPIC } = requests;
/** Each has plain records and records of transactions. */
const PARTITIONS = [0, 1];
/** The larger ones span several blocks of the WAL, so a cut can tear them. */
const VALUE_BYTES = [20, 20, 20, 300, 3000, 12_000];
const PAUSE_MS = 20;
const PLAIN_GROUP = "plain";
const TRANSACTIONS_GROUP = "transactions";

interface Written {
  readonly partition: number;
  readonly offset: number;
  readonly value: string;
}

interface Transaction {
  /** The transaction commits it as its group's offset. */
  readonly number: number;
  readonly records: Written[];
  /** "unknown": the cut came between the request to commit and its answer. */
  outcome: "aborted" | "unknown" | "committed";
}

/** The values that a consumer with read_committed sees, by partition and offset. */
type Log = readonly ReadonlyMap<number, string>[];

export class Load {
  readonly #port: number;
  readonly #records: Written[] = [];
  readonly #transactions: Transaction[] = [];
  /** The values of all plain records, also of those that were not acknowledged. */
  readonly #sent = new Set<string>();
  readonly #offset = { sent: -1, acknowledged: -1 };
  #offsetCommits = 0;
  #transactor: requests.Transactor | undefined;
  /** For each check, the offset behind the last record that it saw in each partition. */
  readonly #checkedEnds: number[][] = [];

  constructor(port: number) {
    this.#port = port;
  }

  /** What the broker has acknowledged so far. */
  get counts(): { records: number; offsets: number; committed: number; aborted: number } {
    const count = (wanted: string): number => this.#transactions.filter(({ outcome }) => outcome === wanted).length;
    return { records: this.#records.length, offsets: this.#offsetCommits, committed: count("committed"), aborted: count("aborted") };
  }

  /** Creates the topics, and writes `fillBytes` to one that nobody reads. */
  async prepare(fillBytes: number): Promise<void> {
    using connection = await KafkaConnection.open(this.#port);
    for (const topic of [TOPIC, "filler"]) await requests.createTopic(connection, topic, PARTITIONS.length);
    const filler = "x".repeat(1_000_000);
    for (let bytes = 0; bytes < fillBytes; bytes += filler.length)
      await requests.produce(connection, { topic: "filler", partition: 0 }, filler);
    await requests.findCoordinators(connection);
    this.#transactor = await requests.initTransactor(connection, TOPIC);
  }

  /** Writes until the connections close. Any other failure rejects. */
  async run(): Promise<void> {
    const transactor = { ...this.#transactor!, sequence: 0 };
    const steps: ((to: KafkaConnection) => Promise<void>)[] = [
      ...PARTITIONS.map((partition) => (to: KafkaConnection) => this.#produce(to, partition)),
      (to) => this.#commitOffset(to),
      (to) => this.#transact(to, transactor),
    ];
    await Promise.all(
      steps.map(async (step) => {
        using connection = await KafkaConnection.open(this.#port);
        try {
          for (; ; await Bun.sleep(random.nextInt(2 * PAUSE_MS))) await step(connection);
        } catch (error) {
          if (connection.isOpen) throw error;
        }
      }),
    );
  }

  /** Returns what is wrong. Unless `readsAll`, it reads the records of the last two rounds, because the guest is slow. */
  async check(readsAll: boolean): Promise<string[]> {
    using connection = await KafkaConnection.open(this.#port);
    await requests.findCoordinators(connection);
    this.#transactor = await requests.initTransactor(connection, TOPIC);
    const from = (readsAll ? undefined : this.#checkedEnds.at(-2)) ?? PARTITIONS.map(() => 0);
    const log: Map<number, string>[] = [];
    for (const partition of PARTITIONS) log.push(await requests.readCommitted(connection, partition, from[partition]!));
    this.#checkedEnds.push(log.map((values, partition) => Math.max(from[partition]! - 1, ...values.keys()) + 1));
    const findings = this.#checkLog(log, from);

    const plain = await requests.fetchOffset(connection, PLAIN_GROUP);
    const { acknowledged, sent } = this.#offset;
    if (plain < acknowledged || plain > sent) findings.push(`the offset is ${plain}, but ${acknowledged} was acknowledged`);
    const transactional = await requests.fetchOffset(connection, TRANSACTIONS_GROUP);
    const last = this.#transactions.findLast(({ outcome }) => outcome === "committed")?.number ?? -1;
    if (transactional !== last) findings.push(`the transactions' offset is ${transactional}, but the last committed one wrote ${last}`);
    return findings;
  }

  #checkLog(log: Log, from: readonly number[]): string[] {
    const isRead = ({ partition, offset }: Written): boolean => offset >= from[partition]!;
    const shows = ({ partition, offset, value }: Written): boolean => log[partition]!.get(offset) === value;
    const isLost = (record: Written): boolean => isRead(record) && !shows(record);
    // Either outcome is right, but it must hold for the whole transaction, and from now on.
    for (const each of this.#transactions)
      if (each.outcome === "unknown") each.outcome = each.records.some(shows) ? "committed" : "aborted";
    const committed = this.#transactions.filter(({ outcome }) => outcome === "committed");
    const committedValues = new Set(committed.flatMap(({ records }) => records.map(({ value }) => value)));
    const strangers = log
      .flatMap((values) => [...values.values()])
      .filter((value) => !this.#sent.has(value) && !committedValues.has(value));
    const counts: [number, string][] = [
      [this.#records.filter(isLost).length, "acknowledged records are lost"],
      [committed.filter(({ records }) => records.some(isLost)).length, "committed transactions are lost, whole or in part"],
      [strangers.length, "records show that were aborted or never sent"],
    ];
    return counts.filter(([count]) => count > 0).map((pair) => pair.join(" "));
  }

  async #produce(to: KafkaConnection, partition: number): Promise<void> {
    const value = newValue();
    this.#sent.add(value);
    this.#records.push({ partition, value, offset: await requests.produce(to, { topic: TOPIC, partition }, value) });
  }

  async #commitOffset(to: KafkaConnection): Promise<void> {
    await requests.commitOffset(to, PLAIN_GROUP, ++this.#offset.sent);
    this.#offset.acknowledged = this.#offset.sent;
    this.#offsetCommits++;
  }

  async #transact(to: KafkaConnection, by: requests.Transactor & { sequence: number }): Promise<void> {
    const transaction: Transaction = { number: this.#transactions.length, records: [], outcome: "aborted" };
    this.#transactions.push(transaction);
    await requests.addPartitions(to, by, PARTITIONS);
    for (const partition of PARTITIONS) {
      const value = newValue();
      transaction.records.push({ partition, value, offset: await requests.produce(to, { topic: TOPIC, partition }, value, by) });
    }
    by.sequence++;
    await requests.addOffset(to, by, TRANSACTIONS_GROUP, transaction.number);
    const commits = transaction.number % 3 !== 1;
    if (commits) transaction.outcome = "unknown";
    await requests.endTransaction(to, by, commits);
    if (commits) transaction.outcome = "committed";
  }
}

function newValue(): string {
  return randomBytes(VALUE_BYTES[random.nextInt(VALUE_BYTES.length)]! / 2).toString("hex");
}
