/** The copies of one broker, with real partition logs on a fake storage, and a scripted source. */

import { Bandwidth } from "../../../../src/flow/network/bandwidth.ts";
import { GoneTopics } from "../../../../src/link/controller/gone-topics.ts";
import { FollowingTimes } from "../../../../src/link/copy/following-times.ts";
import { OwnedCopies } from "../../../../src/link/copy/owned-copies.ts";
import type { LinkEdit } from "../../../../src/metadata/links/link-edits.ts";
import { OwnResourceType } from "../../../../src/metadata/own-resources.ts";
import { LEADER_EPOCH_DISTANCE, LINKED_TOPICS, type LinkedTopic } from "../../../../src/metadata/topics/copied-topics.ts";
import { Ownership } from "../../../../src/partition/ownership.ts";
import { PartitionLog } from "../../../../src/partition/partition-log.ts";
import { TopicRulesCache } from "../../../../src/partition/topic-rules.ts";
import type { Series } from "../../../../src/telemetry/telemetry.ts";
import { fakeConfig } from "../../support/fake-config.ts";
import { FakeMetadata } from "../../support/fake-metadata.ts";
import { FakeStorage } from "../../support/fake-storage.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { onBug } from "../../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c as crc32c } from "../../support/table-crc32c.ts";
import { ScriptedSource, SOURCE_TOPIC_ID, TOPIC } from "./scripted-source.ts";

export interface CopyWorldOptions {
  readonly partitions?: number;
  readonly topicConfigs?: Record<string, string>;
  readonly settings?: Record<string, string>;
  /** The source is Kafka 2.1. */
  readonly isOld?: boolean;
}

/** A request to the source passes through more promises than a turn of `ManualClock` lets settle. */
class PatientClock extends ManualClock {
  override async endTurn(): Promise<void> {
    await super.endTurn();
    await new Promise((resolve) => setImmediate(resolve));
  }
}

export class CopyWorld {
  readonly clock = new PatientClock();
  readonly storage = new FakeStorage();
  readonly metadata = new FakeMetadata();
  readonly logger = new RecordingLogger();
  readonly wal = { usedBlocks: 0, capacityBlocks: 100 };
  readonly source: ScriptedSource;
  readonly logs: PartitionLog[];
  readonly topicId: string;
  copies: OwnedCopies;
  readonly #options: CopyWorldOptions;
  readonly #series = new Map<string, () => Iterable<Series>>();
  readonly #editor = { editLinks: async (edit: LinkEdit) => void (edit.op === "change-topics" && this.change(edit.edits[0]!.set)) };

  constructor(options: CopyWorldOptions = {}) {
    const { partitions = 1, topicConfigs, isOld = false } = options;
    this.#options = options;
    this.source = new ScriptedSource(this.clock, partitions);
    if (isOld) this.source.fetchVersion = 10;
    const { topicId } = this.metadata.addTopic(TOPIC, partitions, topicConfigs);
    this.topicId = topicId;
    this.logs = Array.from({ length: partitions }, (_, partition) => {
      const log = new PartitionLog({ topicId, partition, leaderEpoch: LEADER_EPOCH_DISTANCE, logStartOffset: 0, crc32c });
      log.attachStream(
        this.storage.openStream(log, { leaderEpoch: log.leaderEpoch, committedEndOffset: 0, logStartOffset: 0, checkpointSource: log }),
      );
      log.beginCopy(LEADER_EPOCH_DISTANCE);
      log.startServing(0);
      return log;
    });
    const link = { name: "old", from: "source:1", sourceClusterId: "c", topics: [], excludes: [], forwards: true, acls: "none" } as const;
    this.#store(OwnResourceType.LINK, "old", { ...link, createdAtMs: 0, hasCopiedRights: true, hasSwitched: false });
    const entry = {
      link: "old",
      state: "copying",
      revision: 0,
      changedAtMs: this.clock.wallMs(),
      firstTerm: LEADER_EPOCH_DISTANCE,
    } as const;
    this.#store(OwnResourceType.LINKED_TOPIC, topicId, { ...entry, sourceTopicId: isOld ? null : SOURCE_TOPIC_ID });
    this.copies = this.#start();
  }

  get entry(): LinkedTopic {
    return LINKED_TOPICS.get(this.metadata.image, this.topicId)!;
  }

  get id() {
    return { topicId: this.topicId, partition: 0 };
  }

  get report() {
    return this.copies.report("old")[0]!;
  }

  change(set: Partial<LinkedTopic>): void {
    const ended = set.state === undefined ? {} : { stop: undefined };
    this.#store(OwnResourceType.LINKED_TOPIC, this.topicId, { ...this.entry, ...ended, ...set });
  }

  /** One poll of the link controller. */
  async storeFollowingTime(): Promise<void> {
    const parts = { metadata: this.metadata, editor: this.#editor, clock: this.clock };
    const copies = { report: async (link: string) => this.copies.report(link) };
    await new FollowingTimes({ ...parts, copies, topicRules: new TopicRulesCache(fakeConfig()) }).poll({ name: "old" });
  }

  /** Two polls of the link controller, and the time in which the owner follows them. */
  async followListing(isListed: boolean): Promise<void> {
    const parts = { metadata: this.metadata, editor: this.#editor, clock: this.clock };
    const clusterCopies = { report: async (link: string) => this.copies.report(link) };
    const gone = new GoneTopics({ ...parts, ports: { clusterCopies } });
    for (let poll = 0; poll < 2; poll++) await gone.follow("old", () => isListed);
    await this.run(500);
  }

  /** Only the logs and the metadata are kept. */
  restart(): void {
    this.copies.close();
    this.copies = this.#start();
  }

  async run(forMs: number): Promise<void> {
    for (let leftMs = forMs; leftMs > 0; leftMs -= 25) {
      await this.clock.advance(Math.min(25, leftMs));
      await this.clock.settle();
    }
  }

  readBatches(partition = 0): Uint8Array[] {
    return this.storage.stream(this.topicId, partition).batches.map(({ bytes }) => new Uint8Array(bytes));
  }

  readMetric(name: string): number | undefined {
    return [...this.#series.get(name)!()][0]?.value;
  }

  #store(type: number, name: string, value: object): void {
    const sets = [{ name: "entry", expected: this.metadata.image.getConfigs(type, name).get("entry"), value: JSON.stringify(value) }];
    void this.metadata.alterConfigs([{ resource: { kind: "other", type, name }, sets }]);
  }

  #start(): OwnedCopies {
    const { clock, storage, logger, wal, metadata: fake } = this;
    const config = fakeConfig(this.#options.settings);
    const copies = new OwnedCopies({
      bandwidth: new Bandwidth(clock),
      ...{ clock, storage, logger, wal, config, crc32c, onBug, sources: this.source, random: new SeededRandom(2) },
      metadata: fake,
      editor: this.#editor,
      ownership: new Ownership({ metadata: fake, nodeId: fake.nodeId }),
      partitions: { open: async (_topicId, partition) => this.logs[partition]! },
      topicRules: new TopicRulesCache(config),
      metrics: { ...NO_METRICS, observedSeries: (name, _help, _labels, read) => void this.#series.set(name, read) },
    });
    copies.start();
    return copies;
  }
}
