/**
 * Chooses the partitioner of `weir produce`. It also warns, once each, of keys that may land in the wrong partition and of timestamps that
 * retention would soon delete.
 */
import { ignoreTrouble } from "../../../base/trouble.ts";
import { type DescribedConfig, readConfigs, topicResource } from "../../../client/admin/configs.ts";
import { findSplitKeys, judgeKeys, listKeyWarnings, type PartitionerName, type TopicKeys } from "../../../client/records/key-partitions.ts";
import { listTimeWarnings, type WarningCode, type WriteWarning } from "../../../client/records/write-warnings.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../protocol/messages/metadata.ts";
import { Operation } from "../../../security/authorizer.ts";
import type { BrokerSession } from "../broker-session.ts";
import { sampleKeys } from "./key-placement.ts";
import type { LineRecord } from "./line-sender.ts";

export interface Placement {
  readonly topic: string;
  /** The partition that all records go to. If it is undefined, a record goes to the partition of its key, or to any partition. */
  readonly partition: number | undefined;
  /** The partitioner to use. If undefined, it is the one that placed the topic's existing keys. */
  readonly partitioner: PartitionerName | undefined;
}

const toRemedies = (topic: string): Partial<Record<WarningCode, string>> => ({
  "key-placement": `choose with --partitioner, or find the key with \`weir consume ${topic} --to end --key KEY --format json\` and add --partition`,
  "key-type": "give its bytes as keyBase64, with --format json",
  "keys-split": "import into a topic with that number of partitions, or add --no-keep-partitions and the --partitioner of its producers",
  "timestamp-unit": "convert the timestamps, or add --no-keep-timestamps",
  "beyond-retention": `run \`weir config set topic ${topic} retention.ms=-1\` and check what is left, or import with --no-keep-timestamps`,
});

export class ProduceChecks {
  readonly #session: BrokerSession;
  readonly #placement: Placement;
  readonly #partitionCount: number;
  readonly #warned = new Set<WarningCode>();
  #keys: TopicKeys | undefined;
  #split: WriteWarning | undefined;
  #namesLastPartition = false;
  #settings: Promise<readonly DescribedConfig[] | undefined> | undefined;

  constructor(session: BrokerSession, placement: Placement, partitionCount: number) {
    this.#session = session;
    this.#placement = placement;
    this.#partitionCount = partitionCount;
    this.#keys = placement.partitioner && { partitioner: placement.partitioner };
  }

  /**
   * The partitioner for records with keys. Unless `--partitioner` names it, `check` detects it from the topic's existing keys when it sees
   * the first key. It does not change after that.
   */
  get partitioner(): PartitionerName {
    return this.#keys?.partitioner ?? "murmur2";
  }

  async check(records: readonly LineRecord[]): Promise<void> {
    const { client } = this.#session;
    const { topic, partition: shared } = this.#placement;
    const count = this.#partitionCount;
    const [unplaced, named, timestamps] = [[] as Uint8Array[], [] as { key: Uint8Array; partition: number }[], [] as bigint[]];
    for (const { key, partition, timestamp } of records) {
      if (key !== null && partition !== undefined) named.push({ key, partition });
      else if (key !== null && shared === undefined) unplaced.push(key);
      this.#namesLastPartition ||= partition === count - 1;
      if (timestamp !== undefined) timestamps.push(timestamp);
    }
    if (unplaced.length > 0) {
      this.#keys ??= judgeKeys(topic, (await this.#may(Operation.READ)) ? await sampleKeys(client, topic) : [], count);
      if (!this.#warned.has("key-type")) this.#warn(listKeyWarnings(topic, this.#keys, unplaced));
    }
    this.#split ??= findSplitKeys(topic, named, count);
    this.#warn(await listTimeWarnings(topic, timestamps, client.options.clock.wallMs(), () => (this.#settings ??= this.#readSettings())));
  }

  /**
   * Call this after the last record. It warns if the imported records name partitions that their keys would not hash to in this topic. That
   * happens after an export from a topic with fewer partitions. If any record names this topic's last partition, there is no warning. That
   * can be decided only at the end, because an export often begins with the first partitions.
   */
  finish(): void {
    if (this.#split !== undefined && !this.#namesLastPartition) this.#warn([this.#split]);
  }

  async #readSettings(): Promise<readonly DescribedConfig[] | undefined> {
    if (!(await this.#may(Operation.DESCRIBE_CONFIGS))) return undefined;
    return readConfigs(this.#session.client, topicResource(this.#placement.topic)).catch(ignoreTrouble);
  }

  /**
   * Returns whether the user may perform an operation on the topic. It asks through Metadata, because trying the operation would put a
   * denial into the audit log at each `weir produce`.
   */
  async #may(operation: Operation): Promise<boolean> {
    const { client } = this.#session;
    const topics = [newMetadataRequestTopic({ name: this.#placement.topic })];
    const request = (version: number) =>
      newMetadataRequest({ topics, allowAutoTopicCreation: false, includeTopicAuthorizedOperations: version >= 8 });
    const answer = await client.retrying(async () => (await client.any()).request(metadataApi, request, { min: 4, max: 12 }));
    return ((answer.topics[0]?.topicAuthorizedOperations ?? 0) & (1 << operation)) !== 0;
  }

  #warn(warnings: readonly WriteWarning[]): void {
    for (const { code, message } of warnings) {
      if (!this.#warned.has(code)) this.#session.warn(`${message}; ${toRemedies(this.#placement.topic)[code]}`);
      this.#warned.add(code);
    }
  }
}
