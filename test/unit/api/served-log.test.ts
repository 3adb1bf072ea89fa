import { expect, test } from "bun:test";
import { findLogToRead, findServedLog } from "../../../src/api/served-log.ts";
import type { ApiServices } from "../../../src/api/services.ts";
import { Trouble } from "../../../src/base/trouble.ts";
import type { TopicView } from "../../../src/metadata/cluster-metadata.ts";
import { toRestoringConfigs } from "../../../src/metadata/topics/restoring-topics.ts";
import { PartitionLog } from "../../../src/partition/partition-log.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { ApiHarnessOver } from "../support/api-harness.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { FakeStorage } from "../support/fake-storage.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

const topic = { name: "orders", topicId: "id", configs: new Map() } as unknown as TopicView;

function look(open: () => Promise<string>, of?: TopicView) {
  const logger = new RecordingLogger();
  const partitions = { findForClient: () => undefined, openForClient: open } as unknown as ApiServices["partitions"];
  return { logger, found: findServedLog({ partitions, logger }, of, 0) };
}

test("a partition that is not here has Kafka's code", async () => {
  const { UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER } = ErrorCodes;
  expect(await look(async () => "not-owner").found).toEqual({ errorCode: UNKNOWN_TOPIC_OR_PARTITION, isTrouble: false });
  expect(await look(async () => "unknown-partition", topic).found).toEqual({ errorCode: UNKNOWN_TOPIC_OR_PARTITION, isTrouble: false });
  expect(await look(async () => "not-owner", topic).found).toEqual({ errorCode: NOT_LEADER_OR_FOLLOWER, isTrouble: false });
});

test("a log that cannot be opened is logged, and the client tries again", async () => {
  const away = new Trouble({ code: "store-unavailable", message: "the store is away", retryable: true });
  const { found, logger } = look(() => Promise.reject(away), topic);
  expect(await found).toEqual({ errorCode: ErrorCodes.NOT_LEADER_OR_FOLLOWER, isTrouble: true });
  expect(logger.names()).toEqual(["partition.open-failed"]);
});

test("a topic that is being restored has no leader for clients, although its log is open for the restore", async () => {
  const metadata = new FakeMetadata();
  const restoring = metadata.addTopic("restoring", 1, Object.fromEntries(toRestoringConfigs({ leaderEpoch: 0, source: "a backup" })));
  const plain = metadata.addTopic("plain", 1);
  const { services } = new ApiHarnessOver({}, new FakeStorage(), metadata);
  expect(await services.partitions.open(restoring.topicId, 0)).toBeInstanceOf(PartitionLog);
  const lookUp = (of: TopicView) =>
    Promise.all([findLogToRead(services, of, 0), findServedLog(services, of, 0), findServedLog(services, of, 0, true)]);
  const refusal = { errorCode: ErrorCodes.NOT_LEADER_OR_FOLLOWER, isTrouble: false };
  expect(await lookUp(restoring)).toEqual([refusal, refusal, refusal]);
  expect((await lookUp(plain)).map((found) => found instanceof PartitionLog)).toEqual([true, true, true]);
});
