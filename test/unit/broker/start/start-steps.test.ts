/** What a broker with a new WAL says about its old one. */
import { expect, test } from "bun:test";
import { reportOtherWals } from "../../../../src/broker/start/start-steps.ts";
import type { WalState } from "../../../../src/metadata/entities.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";

test.each([
  [[], "wal.replaced"],
  [["of-another-broker"], "broker.keeps-copies"],
])("an old device on which the WALs %j depend is reported by %s", (dependentWalIds, event) => {
  const logger = new RecordingLogger();
  reportOtherWals([{ walId: "old", nodeId: 1 } as WalState], [], dependentWalIds, { logger } as never);
  expect(logger.names()).toEqual([event]);
});
