/** The test files of real clients and admin tools that also run through relays. */

export interface RelayedFile {
  readonly file: string;
  /** Only the tests with such a title run. */
  readonly titles?: RegExp;
  /**
   * The file compares with the recorded answers of a single broker, so a cluster differs from them. It runs in the same cluster without
   * relays too, and a test that fails must have the same differences there.
   */
  readonly expectsOneBroker?: boolean;
  /** The file reads the log of its broker, which must therefore lead all partitions. */
  readonly readsLog?: boolean;
}

export const RELAYED_FILES: readonly RelayedFile[] = [
  { file: "test/conformance/kafka/round-trip.test.ts" },
  { file: "test/long/clients/admin-client.test.ts", expectsOneBroker: true },
  { file: "test/long/kafka/groups-tools.test.ts" },
  { file: "test/long/kafka/large-records.test.ts" },
  { file: "test/long/kafka/transactions.test.ts" },
  { file: "test/long/clients/groups-matrix.test.ts" },
  { file: "test/long/applications/exactly-once.test.ts" },
  { file: "test/long/applications/streams.test.ts" },
  { file: "test/long/queues/share-clients.test.ts" },
  { file: "test/nightly/clients/group-offsets.test.ts" },
  { file: "test/nightly/clients/kafka-tools.test.ts", expectsOneBroker: true },
  { file: "test/nightly/applications/connect.test.ts", readsLog: true },
];
