// Slow: `npm test` leaves this file to CI.
/** `memory.overcommit.factor` is the way back from the limits that follow from a broker's memory. The broker here has 1 MiB. */
import { describe, expect, test } from "bun:test";
import { errorInfo } from "../../src/protocol/error-codes.ts";
import { fetchApi } from "../../src/protocol/messages/fetch.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../src/protocol/messages/find-coordinator.ts";
import { commitOffsets, WIDE } from "../chaos/client-state/floods.ts";
import type { KafkaConnection } from "../support/kafka-connection.ts";
import { fetchRequest, fetchVersion, produceBatch, produceValues } from "../support/raw-client.ts";
import { makeBatch } from "../unit/support/record-batches.ts";
import { listEvents } from "./machines/failure-scripts.ts";
import { ScriptedHosts } from "./machines/scripted-hosts.ts";
import { isOfSegment, isPut } from "./world/store-rules.ts";

const MEBIBYTE = 1024 * 1024;
const SETTING = "memory.overcommit.factor";
const ACCEPTED = "NONE";

/** Returns the name of an error, or ACCEPTED. */
type Step = (connection: KafkaConnection, index: number) => Promise<string>;

interface Load {
  readonly what: string;
  readonly count: number;
  /** The steps that are in flight together. */
  readonly atOnce: number;
  readonly step: Step;
  readonly prepare?: (cluster: ScriptedHosts) => void;
  /** What the client and the log get with the default limits. */
  readonly rejection: string;
  readonly event: string;
}

const toName = (errorCode: number): string => errorInfo(errorCode)!.name;

const LOADS: readonly Load[] = [
  {
    what: "100 groups with 50 offsets each",
    count: 100,
    atOnce: 1,
    prepare: (cluster) => {
      cluster.ask(1, (connection) => connection.request(findCoordinatorApi, 2, newFindCoordinatorRequest({ key: "group" })));
      cluster.run(2_000);
    },
    step: async (connection, index) => toName(await commitOffsets(connection, `group-${index}`, WIDE.partitions)),
    rejection: "POLICY_VIOLATION",
    event: "client-state.rejected",
  },
  {
    what: "1,500 producers",
    count: 1_500,
    atOnce: 50,
    step: async (connection, index) => {
      const records = makeBatch({ producerId: BigInt(index), producerEpoch: 0, baseSequence: 0 });
      return toName((await produceBatch(connection, WIDE.name, 0, records)).errorCode);
    },
    rejection: "NOT_ENOUGH_REPLICAS",
    event: "client-state.rejected",
  },
  {
    what: "10 fetch sessions with 50 partitions each",
    count: 10,
    atOnce: 1,
    step: async (connection) => {
      const request = fetchRequest(WIDE.name, 0, 0, { maxWaitMs: 0 });
      const topic = request.topics[0]!;
      const partitions = Array.from({ length: WIDE.partitions }, (_, partition) => ({ ...topic.partitions[0]!, partition }));
      const { sessionId } = await connection.request(fetchApi, fetchVersion, {
        ...request,
        sessionEpoch: 0,
        topics: [{ ...topic, partitions }],
      });
      return sessionId === 0 ? "no session" : ACCEPTED;
    },
    rejection: "no session",
    event: "client-state.rejected",
  },
  {
    what: "2,000 batches that cannot be uploaded",
    count: 2_000,
    atOnce: 50,
    prepare: (cluster) => cluster.addStoreRule((request) => (isPut(request) && isOfSegment(request) ? { kind: "refuse" } : undefined)),
    step: async (connection) => toName((await produceValues(connection, WIDE.name, 0, ["v"])).errorCode),
    rejection: "REQUEST_TIMED_OUT",
    event: "wal.full",
  },
];

/** Returns the first result that is not ACCEPTED, and the messages of the load's event. */
function offer({ count, atOnce, step, prepare, event }: Load, settings: readonly string[]) {
  const sizes = { memoryLimitBytes: MEBIBYTE, diskBytes: 16 * MEBIBYTE, ringBytes: 4 * MEBIBYTE };
  const cluster = new ScriptedHosts({ hosts: [{ kind: "device", zone: "a" }], sizes, settings });
  cluster.createTopic(1, WIDE.name, WIDE.partitions);
  prepare?.(cluster);
  const talk = async (connection: KafkaConnection): Promise<string> => {
    for (let first = 0; first < count; first += atOnce) {
      const steps = Array.from({ length: atOnce }, (_, index) => step(connection, first + index));
      // Later steps may still wait when the client ends.
      for (const each of steps) each.catch(() => {});
      for (const each of steps) if ((await each) !== ACCEPTED) return each;
    }
    return ACCEPTED;
  };
  return { result: cluster.ask(1, talk, 100_000), logged: listEvents(cluster, event).map(({ message }) => message) };
}

describe.each([...LOADS])("$what", (load) => {
  test("meet a limit, and the log names the setting and its risk", () => {
    const { result, logged } = offer(load, []);
    expect(result).toBe(load.rejection);
    expect(logged[0]).toMatch(/raise memory\.overcommit\.factor,? at the risk .* out of memory/);
  });

  test("are carried with a higher factor", () => {
    expect(offer(load, [`${SETTING}=4`])).toEqual({ result: ACCEPTED, logged: [] });
  });
});
