/** The partitions of internal topics, and topologies that no topics could fit. */
import { describe, expect, test } from "bun:test";
import { configureTopology } from "../../../../src/group/streams/configured-topology.ts";
import { deriveRepartitionCounts, findTopologyError, type Topology } from "../../../../src/group/streams/topology.ts";
import { internal, topologyOf } from "./streams-world.ts";

function configure(topology: Topology, topics: Record<string, number>) {
  expect(findTopologyError(topology)).toBeUndefined();
  const { problem, missingTopics, subtopologies } = configureTopology(topology, (name) =>
    name in topics ? { name, topicId: "AAAAAAAAAAAAAAAAAAAAAQ", partitionCount: topics[name]! } : undefined,
  );
  return {
    status: problem && `${problem.statusCode} ${problem.statusDetail}`,
    missing: Object.fromEntries(missingTopics.map(({ name, partitions }) => [name, partitions])),
    tasks: subtopologies.map(({ taskCount }) => taskCount),
  };
}

const joined = (sourceTopics: number[], repartitionSourceTopics: number[]) => [
  { sourceTopics, sourceTopicRegex: [], repartitionSourceTopics },
];

describe("internal topics", () => {
  const chain = topologyOf(
    { repartitionSourceTopics: [internal("r2")], stateChangelogTopics: [internal("log")] },
    { repartitionSourceTopics: [internal("r1")], repartitionSinkTopics: ["r2"] },
    { sourceTopics: ["a", "b"], repartitionSinkTopics: ["r1"] },
  );

  test("take the partitions of the largest input along a chain, and no task exists before they do", () => {
    const missing = { r1: 5, r2: 5, log: 5 };
    expect(configure(chain, { a: 2, b: 5 })).toEqual({ status: "3 Internal topics are missing: log, r1, r2", missing, tasks: [] });
    expect(configure(chain, { a: 2, b: 5, ...missing })).toEqual({ status: undefined, missing: {}, tasks: [5, 5, 5] });
  });

  test("are not created while a source is missing, or while one of them has other partitions", () => {
    expect(configure(chain, { b: 5 })).toEqual({ status: "1 Source topics a are missing.", missing: {}, tasks: [] });
    const status = "2 Existing topic log has different number of partitions: expected 5, found 3";
    expect(configure(chain, { a: 2, b: 5, log: 3 })).toEqual({ status, missing: {}, tasks: [] });
  });

  test("take the partitions of the topic that they are joined with", () => {
    const join = (partitions: number) =>
      topologyOf(
        { sourceTopics: ["a"], repartitionSinkTopics: ["r"] },
        {
          sourceTopics: ["b"],
          repartitionSourceTopics: [internal("r", partitions)],
          stateChangelogTopics: [internal("log")],
          copartitionGroups: joined([0], [0]),
        },
      );
    expect(configure(join(0), { a: 7, b: 3 }).missing).toEqual({ r: 3, log: 3 });
    expect(configure(join(4), { a: 7, b: 3 }).status).toBe(
      "2 Number of partitions [4] of repartition topic [r] doesn't match number of partitions [3] of the source topic.",
    );
  });

  test("that are joined only with each other take a number that one of them sets, or else the largest", () => {
    const join = (partitions: number) =>
      topologyOf(
        { sourceTopics: ["a"], repartitionSinkTopics: ["ra"] },
        { sourceTopics: ["b"], repartitionSinkTopics: ["rb"] },
        { repartitionSourceTopics: [internal("ra", partitions), internal("rb")], copartitionGroups: joined([], [0, 1]) },
      );
    expect(configure(join(0), { a: 2, b: 6 }).missing).toEqual({ ra: 6, rb: 6 });
    expect(configure(join(3), { a: 2, b: 6 }).missing).toEqual({ ra: 3, rb: 3 });
  });

  test("may form the loop of a foreign-key join", () => {
    const topology = topologyOf(
      {
        sourceTopics: ["a"],
        repartitionSinkTopics: ["asks"],
        repartitionSourceTopics: [internal("answers")],
        copartitionGroups: joined([0], [0]),
      },
      {
        sourceTopics: ["b"],
        repartitionSinkTopics: ["answers"],
        repartitionSourceTopics: [internal("asks")],
        copartitionGroups: joined([0], [0]),
      },
    );
    expect(configure(topology, { a: 2, b: 6 }).missing).toEqual({ answers: 2, asks: 6 });
  });
});

test("joined sources must have the same partitions", () => {
  const { status } = configure(topologyOf({ sourceTopics: ["b", "a"], copartitionGroups: joined([0, 1], []) }), { a: 1, b: 2 });
  expect(status).toBe("2 Following topics do not have the same number of partitions: [{a=1, b=2}]");
});

test("a topology whose topics would make too many tasks gets no task", () => {
  const { status, tasks } = configure(topologyOf({ sourceTopics: ["a"] }, { sourceTopics: ["b"] }), { a: 25_000, b: 25_001 });
  expect({ status, tasks }).toEqual({ status: "2 The topology has 50001 tasks. A streams group can have at most 50000.", tasks: [] });
});

test.each<[string, Topology]>([
  ["loops in the topology", topologyOf({ repartitionSourceTopics: [internal("r")], repartitionSinkTopics: ["r"] })],
  ["never used as a sink", topologyOf({ repartitionSourceTopics: [internal("r")] })],
  ["No source topics", topologyOf({})],
  ["2147483647 tasks", topologyOf({ repartitionSourceTopics: [internal("r", 2 ** 31 - 1)] })],
  ["negative partition count", topologyOf({ repartitionSourceTopics: [internal("r", -1)] })],
  ["undefined partition count", topologyOf({ sourceTopics: ["a"], stateChangelogTopics: [internal("log", 2)] })],
  ["that it does not read", topologyOf({ sourceTopics: ["a"], copartitionGroups: joined([1], []) })],
  ["at most 255 characters", topologyOf({ subtopologyId: "x".repeat(256), sourceTopics: ["a"] })],
  ["defined twice", topologyOf({ sourceTopics: ["a"] }, { subtopologyId: "0", sourceTopics: ["b"] })],
  ["non-negative", { ...topologyOf({ sourceTopics: ["a"] }), epoch: -1 }],
  ["at most 1000 subtopologies", topologyOf(...Array.from({ length: 1001 }, () => ({ sourceTopics: ["a"] })))],
  ["at most 20000 topics", topologyOf({ sourceTopics: Array(20_001).fill("a") })],
])("a topology is refused with '%s'", (words, topology) => {
  expect(findTopologyError(topology)).toContain(words);
});

test("a long chain in reverse order does not read each subtopology's inputs once for each link", () => {
  const links = Array.from({ length: 999 }, (_, at) => ({
    sourceTopics: ["absent"],
    repartitionSourceTopics: [internal(`r${at + 1}`)],
    repartitionSinkTopics: [`r${at}`],
  }));
  let looks = 0;
  const counts = deriveRepartitionCounts(topologyOf(...links, { sourceTopics: ["t"], repartitionSinkTopics: ["r999"] }), (name) => {
    looks += 1;
    return name === "t" ? 3 : 0;
  });
  expect(counts.get("r0")).toBe(3);
  expect(looks).toBeLessThan(2_000);
});
