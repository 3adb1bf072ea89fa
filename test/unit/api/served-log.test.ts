import { expect, test } from "bun:test";
import { findServedLog } from "../../../src/api/served-log.ts";
import type { ApiServices } from "../../../src/api/services.ts";
import { Trouble } from "../../../src/base/trouble.ts";
import type { TopicView } from "../../../src/metadata/cluster-metadata.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

const topic = { name: "orders", topicId: "id", configs: new Map() } as unknown as TopicView;

function look(open: () => Promise<string>, of?: TopicView) {
  const logger = new RecordingLogger();
  const partitions = { findForClient: () => undefined, open } as unknown as ApiServices["partitions"];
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
