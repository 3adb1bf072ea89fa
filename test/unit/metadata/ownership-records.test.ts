/** The image refuses records that would leave a partition without a WAL that can be found, whoever has written them. */
import { expect, test } from "bun:test";
import { statusOf } from "../../../src/metadata/broker-status.ts";
import { FORMAT_LEVELS } from "../../../src/metadata/cluster-format.ts";
import { ClusterImage, emptyParts } from "../../../src/metadata/image.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import type { MetadataRecord } from "../../../src/metadata/records.ts";
import { LISTENERS } from "../controller/cluster-harness.ts";
import { registered, topicCreated, uuid } from "./metadata-harness.ts";

/** Brokers 1 and 2 have epoch 1, and broker 1 owns one partition. */
function apply(...records: MetadataRecord[]): ImageDraft {
  const draft = new ImageDraft(new ClusterImage(emptyParts("cluster")));
  const format = { type: "cluster-format", level: FORMAT_LEVELS.members } as const;
  for (const record of [format, registered(1), registered(2), topicCreated(1), ...records]) draft.apply(record);
  return draft;
}

const MOVED = { type: "partition-owner", topicId: uuid(1), partition: 0, nodeId: 2, walId: "wal-2", leaderEpoch: 1 } as const;
const ENDED = { type: "broker-ended", nodeId: 1, brokerEpoch: 1, reason: "drained" } as const;
const REMOVED = { type: "broker-removed", nodeId: 1 } as const;
const STARTED = {
  type: "broker-registered",
  nodeId: 1,
  incarnation: uuid(2),
  walId: "wal-new",
  rack: undefined,
  listeners: LISTENERS,
} as const;

test("a new owner has a higher leader epoch and a WAL of its own", () => {
  expect(() => apply({ ...MOVED, leaderEpoch: 0 })).toThrow("leader epoch 0");
  expect(() => apply({ ...MOVED, walId: "wal-1" })).toThrow("has no WAL wal-1");
});

test("a broker leaves only after its partitions, and is removed only when none depends on a former WAL", () => {
  expect(() => apply(ENDED)).toThrow("partitions depend on its WAL");
  expect(() => apply(STARTED, ENDED, REMOVED)).toThrow("while it owns partitions");
  expect(apply(MOVED, ENDED, REMOVED).getBroker(1)).toBeUndefined();
});

test("the status of a broker follows its records", () => {
  const answered = { type: "change-outcome", nodeId: 1, brokerEpoch: 1, sequence: 1, outcomes: new Uint8Array() } as const;
  const after = (...records: MetadataRecord[]) => statusOf(apply(...records).getBroker(1)!);
  expect(after(STARTED)).toBe("starting");
  expect(after(STARTED, answered)).toBe("serving");
  expect(after({ ...STARTED, listeners: [] }, answered)).toBe("signed-off");
  expect(after(STARTED, answered, ENDED)).toBe("left");
});
