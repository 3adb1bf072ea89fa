/**
 * Reads and commits the offsets of `weir consume --group`. The command does not join the group, so the coordinator accepts its commits only
 * while the group has no members. An offset is committed after stdout has accepted the record. So after a failure, records may be printed
 * again, but none is skipped.
 */

import { usage } from "../../../base/trouble.ts";
import { flattenCommitted, readCommitted } from "../../../client/admin/groups/committed-offsets.ts";
import { showPartitions } from "../../../client/admin/groups/group-view.ts";
import { type ChangedGroup, expectNoMembers, findOrNameGroup, writeOffsets } from "../../../client/admin/groups/offset-plan.ts";
import { earlierOf, laterOf } from "../../../client/admin/groups/partition-bounds.ts";
import { EARLIEST, LATEST, readOffsets } from "../../../client/consumer.ts";
import type { TopicInfo } from "../../../client/kafka-client.ts";
import { watchForStop } from "../../stop-signals.ts";
import type { BrokerSession } from "../broker-session.ts";
import type { Ranges } from "../records/last-records.ts";

export class GroupProgress {
  readonly #session: BrokerSession;
  readonly #group: ChangedGroup;
  readonly #topic: TopicInfo;
  readonly #committed = new Map<number, bigint>();
  #isStopping = (): boolean => false;

  constructor(session: BrokerSession, groupId: string, topic: TopicInfo) {
    this.#session = session;
    this.#group = { group: groupId, type: "classic", members: [] };
    this.#topic = topic;
  }

  /** Whether a stop signal has arrived. The caller then commits the offsets of what it has printed, and ends. */
  get isStopping(): boolean {
    return this.#isStopping();
  }

  /**
   * Returns `ranges`, the offsets to read in each partition, with each start moved to the group's committed offset. It commits those starts
   * at once, so that the command fails before it prints a record if the group rejects commits. `hasFrom` says whether `--from` was given.
   */
  async resume(ranges: Ranges, hasFrom: boolean): Promise<Ranges> {
    const { client, warn } = this.#session;
    const [groupId, topic] = [this.#group.group, this.#topic.name];
    const failure = `group ${groupId} cannot be used`;
    const { committed, starts, ends } = await client.retrying(async () => {
      const { group } = await findOrNameGroup(client, groupId, { type: undefined }, failure);
      if (group.type === "share") throw usage(`group ${groupId} is a share group`, "use --share-group");
      expectNoMembers(group, failure);
      const own = flattenCommitted(await readCommitted(client, groupId)).filter((each) => each.topic === topic && each.offset !== null);
      const [current = this.#topic] = await client.topics([topic]);
      const [starts, ends] = await Promise.all([readOffsets(client, current, EARLIEST), readOffsets(client, current, LATEST)]);
      return { committed: new Map(own.map(({ partition, offset }) => [partition, offset])), starts, ends };
    });
    if (hasFrom && [...ranges.keys()].every((partition) => committed.has(partition)))
      warn(`group ${groupId} continues at its offsets, so --from has no effect; \`weir group reset\` moves them`);
    const resumed = new Map<number, { start: bigint; end: bigint }>();
    const outside: { topic: string; partition: number }[] = [];
    for (const [partition, range] of ranges) {
      // If the group has offsets for other partitions but not for this one, the partition was added since the last run. The group has seen
      // none of its records, so without `--from` it is read from the beginning.
      const isAdded = !hasFrom && committed.size > 0;
      const wanted = committed.get(partition) ?? (isAdded ? (starts.get(partition) ?? 0n) : range.start);
      const start = earlierOf(laterOf(wanted, starts.get(partition) ?? 0n), ends.get(partition) ?? 0n);
      if (start !== wanted) outside.push({ topic, partition });
      resumed.set(partition, { start, end: range.end });
    }
    await this.commit(new Map([...resumed].map(([partition, { start }]) => [partition, start])), failure);
    if (outside.length > 0) warn(`the offsets in ${showPartitions(outside)} are out of range, so the group continues at the start or end`);
    this.#isStopping = watchForStop(client.options.clock);
    return resumed;
  }

  /** Commits the offsets that have changed. `next` maps each partition to the offset after the last printed record. */
  async commit(
    next: ReadonlyMap<number, bigint>,
    failure = `the last records were printed and not committed for group ${this.#group.group}`,
  ) {
    const { client } = this.#session;
    const moved = [...next].filter(([partition, offset]) => this.#committed.get(partition) !== offset);
    if (moved.length === 0) return;
    const positions = moved.map(([partition, offset]) => ({ topic: this.#topic.name, partition, offset }));
    await client.retrying(() => writeOffsets(client, this.#group, positions, failure));
    for (const [partition, offset] of moved) this.#committed.set(partition, offset);
  }
}
