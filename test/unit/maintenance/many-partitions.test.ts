/** The periodic passes over all partitions of a broker leave the event loop to others in between. Each look at a partition costs virtual time. */
import { expect, spyOn, test } from "bun:test";
import { listenToWork } from "../../../src/base/work/loop-work.ts";
import { ClusterImage } from "../../../src/metadata/image.ts";
import { Ownership } from "../../../src/partition/ownership.ts";
import { AgingBroker, MINUTE_MS } from "../../bench/storage-cost/aging-broker.ts";

const TOPICS = 20;
const PARTITIONS = 25;
const CHECK_INTERVAL_MS = 0.1;

test("merging, paging and retention look at few partitions in one turn", () =>
  AgingBroker.run([`num.partitions=${PARTITIONS}`], async (broker) => {
    const { clock } = broker;
    for (let topic = 0; topic < TOPICS; topic++) await broker.createTopic(`topic-${topic}`, { "retention.ms": "86400000" });
    const mostByWork = new Map<string, number>();
    const inTurn = new Set<string>();
    let [work, spentMs] = ["", 0];
    const look = (topicId: string, partition: number): void => {
      if (inTurn.has(`${topicId}/${partition}`)) return;
      if (inTurn.size === 0) clock.defer(() => inTurn.clear());
      inTurn.add(`${topicId}/${partition}`);
      spentMs += CHECK_INTERVAL_MS;
      mostByWork.set(work, Math.max(mostByWork.get(work) ?? 0, inTurn.size));
    };
    const [readMs, { list }, { getPartition }] = [clock.monotonicMs.bind(clock), Ownership.prototype, ClusterImage.prototype];
    using _time = spyOn(clock, "monotonicMs").mockImplementation(() => readMs() + spentMs);
    using _list = spyOn(Ownership.prototype, "list").mockImplementation(function* (this: Ownership) {
      for (const stream of list.call(this)) {
        look(stream.topicId, stream.partition);
        yield stream;
      }
    });
    using _get = spyOn(ClusterImage.prototype, "getPartition").mockImplementation(function (this: ClusterImage, topicId, partition) {
      look(topicId, partition);
      return getPartition.call(this, topicId, partition);
    });
    listenToWork((name) => {
      work = name;
    });
    using _listener = { [Symbol.dispose]: () => listenToWork(undefined) };

    await clock.sleep(6 * MINUTE_MS);

    expect([...mostByWork.keys()]).toEqual(expect.arrayContaining(["merging", "paging", "retention"]));
    expect(Object.fromEntries([...mostByWork].filter(([, count]) => count > (TOPICS * PARTITIONS) / 4))).toEqual({});
  }));
