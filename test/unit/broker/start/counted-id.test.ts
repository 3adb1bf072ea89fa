/** Whether a node id that `brokers=N` has counted up belongs to another machine: what the start does, and what `weir doctor` says. */
import { expect, test } from "bun:test";
import { refuseForeignId } from "../../../../src/broker/start/counted-id.ts";
import { judgeNodeId } from "../../../../src/cli/doctor/doctor-node-id.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import type { WalHeader } from "../../../../src/storage/wal/wal-format.ts";
import { drive, LISTENERS, MEMBER, openCluster } from "../../controller/cluster-harness.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";

const overrides = ["node.id=2", "wal=file:/wal-2", "listeners=PLAINTEXT://10.0.0.1:9093", "http.listener=127.0.0.1:8081"];
const { config } = loadConfig({ environment: {}, overrides, inMemory: false, memoryLimitBytes: 2 ** 33, hostName: "h" });
const OWN_HEADER = { walId: "theirs", claimedBy: { nodeId: 2 } } as WalHeader;

interface Case {
  /** The position of the registered broker 2 on its machine, from 0. */
  readonly index: number;
  readonly walPlace?: string;
  readonly hasStopped?: boolean;
  readonly header?: WalHeader;
  readonly isCounted?: boolean;
}

async function judge({ index, walPlace = "file:/wal", hasStopped, header, isCounted = true }: Case) {
  const clock = new ManualClock();
  const opened = await drive(clock, openCluster({ store: new MemoryStore(clock), clock, nodeId: 2 }));
  const listeners = [{ ...LISTENERS[0]!, host: "10.0.0.2", port: 9092 + index }];
  const http = { machine: "10.0.0.2", host: "", port: 8080 + index };
  const other = await drive(clock, opened.register({ walId: "theirs", rack: undefined, listeners, member: { ...MEMBER, walPlace }, http }));
  if (hasStopped) await drive(clock, other.close({ signOff: true, isWalEmpty: true }));
  const [broker, logger] = [{ config, header, walPlace: "file:/wal-2" }, new RecordingLogger()];
  const doctor = judgeNodeId(opened.image, broker, isCounted)[0]?.verdict;
  return { doctor, logger, start: () => refuseForeignId(opened.image, broker, { logger }) };
}

test("an added broker does not take the id of another machine's first broker", async () => {
  const { doctor, start } = await judge({ index: 0 });
  expect(doctor).toBe("failed");
  expect(start).toThrow("node.id=2, which belongs to the broker at 10.0.0.2");
});

test("the id of a broker that has stopped cleanly is taken with a warning, because its machine may be gone", async () => {
  const { doctor, start, logger } = await judge({ index: 0, hasStopped: true });
  start();
  expect([doctor, ...logger.names()]).toEqual(["warning", "config.warning"]);
});

test.each<[string, Case, string | undefined]>([
  ["replaces a machine that still runs", { index: 1 }, "warning"],
  ["replaces a machine that has stopped", { index: 1, hasStopped: true }, undefined],
  ["has a new WAL file and other ports", { index: 0, walPlace: "file:/wal-2", hasStopped: true }, undefined],
  ["has that broker's volume", { index: 0, header: OWN_HEADER }, undefined],
])("a broker that %s is not refused", async (_, facts, verdict) => {
  const { doctor, start, logger } = await judge(facts);
  start();
  expect([doctor, ...logger.names()]).toEqual([verdict]);
});

test("the doctor warns if a machine's first broker has the id of a running one", async () => {
  expect((await judge({ index: 0, isCounted: false })).doctor).toBe("warning");
});
