/** The parts of `weir link` that need no cluster. */
import { expect, test } from "bun:test";
import { hideNames, LINK_SERVICE } from "../../../src/api/own/link-request.ts";
import { drawProducerIdFloor } from "../../../src/link/admin/link-changes.ts";
import { checkQuestion } from "../../../src/link/admin/link-questions.ts";
import { sumProgress } from "../../../src/link/admin/link-status.ts";
import { Promotion } from "../../../src/link/admin/promotion.ts";
import { translateSettings } from "../../../src/link/controller/copied-settings.ts";
import type { PartitionCopy } from "../../../src/link/link-ports.ts";
import { LINKED_TOPICS } from "../../../src/metadata/topics/copied-topics.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import type { LinkStatus } from "../../../src/protocol/links/link-reports.ts";
import { Operation } from "../../../src/security/authorizer.ts";
import { SCRIPTED_SIZES } from "../../sim/scripted-world.ts";
import { makeSimConfig } from "../../sim/world/sim-world.ts";
import { ManualClock } from "../support/manual-clock.ts";

const create = (wish: unknown, name = "old") => ({ verb: "create", name, wish, isDryRun: false });

test.each([
  [null, "not a subcommand"],
  [{ verb: "constructor" }, "not a subcommand"],
  [create({}, "../old"), "not a valid link name"],
  [create({ topics: ["orders-(eu|us)"] }), "is a regular expression"],
  [create({ topics: [".*"] }), "is a regular expression"],
  [create({ excludes: [".*-tmp"] }), "is a regular expression"],
  [create({ excludes: ["a b"] }), "can match no topic"],
  [create({ topics: Array(1001).fill("a") }), "more than 1000 patterns"],
  [create({ password: "x" }), 'unknown field "password"'],
  [create({ acls: "all" }), "once, follow or none"],
  [{ verb: "failover", name: "old", topics: [], acceptsLoss: true }, "no topic is chosen"],
  [{ verb: "delete", name: "old" }, "deletesTopics must be true or false"],
])("a wrong question is refused with its cause (%#)", (question, cause) => {
  expect(() => checkQuestion(question)).toThrow(cause);
});

test("a change needs ALTER and is audited, and a status needs only DESCRIBE", async () => {
  const audited: string[] = [];
  const ask = (operation: number, question: unknown) => {
    const authorizer = { isEnabled: true, isAllowed: (...asked: unknown[]) => asked[1] === operation };
    const answer = async ({ verb }: { verb: string }) =>
      verb === "status" ? { kind: "status", links: [] } : { kind: "topics", topics: [] };
    const services = { authorizer, links: { commands: { answer } }, logger: { info: (_: string, line: string) => audited.push(line) } };
    return LINK_SERVICE.answer(services as never, question, { connection: { principal: "User:a", host: "h" } } as never);
  };
  const deletion = { verb: "delete", name: "old", deletesTopics: false };
  expect(await ask(Operation.DESCRIBE, deletion)).toMatchObject({ code: ErrorCodes.CLUSTER_AUTHORIZATION_FAILED });
  expect(await ask(Operation.READ, { verb: "status", name: null })).toMatchObject({ code: ErrorCodes.CLUSTER_AUTHORIZATION_FAILED });
  expect(await ask(Operation.DESCRIBE, { verb: "status", name: null })).toMatchObject({ kind: "status" });
  expect(await ask(Operation.ALTER, deletion)).toMatchObject({ kind: "topics" });
  expect(audited).toEqual(['"User:a" did link delete: old']);
});

test("a status names no topic or group that the client may not describe", () => {
  const status = {
    problems: [{ code: "slow", message: "secret-3 does not advance." }],
    warnings: [
      { code: "gone", message: "secret2 is gone", topic: "secret2" },
      { code: "kept", message: "open is fine" },
    ],
    topics: [{ topic: "open" }, { topic: "secret" }],
    groups: [
      { group: "readers", topics: ["open", "secret"] },
      { group: "secret-group", topics: ["open"] },
    ],
  } as unknown as LinkStatus;
  const isShown = (name: string) => !name.startsWith("secret");
  const shown = hideNames(status, isShown, isShown);
  expect(JSON.stringify(shown)).not.toContain("secret");
  expect(shown).toMatchObject({
    problems: [{ code: "slow" }],
    warnings: [{ code: "kept" }],
    topics: [{ topic: "open" }],
    groups: [{ group: "readers" }],
  });
});

test("inherited settings are copied where the default differs, and what Weir would refuse is dropped", () => {
  const settings = [
    { name: "retention.ms", value: "-1", isOwn: false },
    { name: "cleanup.policy", value: "delete", isOwn: false },
    { name: "message.format.version", value: "2.4-IV1", isOwn: false },
    { name: "compression.type", value: "producer", isOwn: true },
    { name: "segment.bytes", value: "14", isOwn: true },
    { name: "remote.storage.enable", value: "true", isOwn: true },
    { name: "vendor.setting", value: "1", isOwn: true },
  ];
  const { configs, dropped } = translateSettings(makeSimConfig("host", 9092, 1, SCRIPTED_SIZES), settings);
  expect(Object.fromEntries(configs)).toEqual({ "retention.ms": "-1", "compression.type": "producer" });
  expect(dropped.map(({ name }) => name)).toEqual(["remote.storage.enable", "vendor.setting", "segment.bytes"]);
});

test.each([true, false])("a max.message.bytes above the limit of the broker is copied, with a warning (set for the topic: %p)", (isOwn) => {
  const config = makeSimConfig("host", 9092, 1, SCRIPTED_SIZES);
  const name = "max.message.bytes";
  const copied = translateSettings(config, [{ name, value: "2000000000", isOwn }]);
  expect(copied).toMatchObject({ dropped: [], lowered: [{ name }] });
  expect(copied.configs.get(name)).toBe("2000000000");
});

test("progress is that of the worst partition, and unknown while one has not reported", () => {
  const copy = (endOffset: number, lagMs: number) =>
    ({ logStartOffset: 100, endOffset, sourceEndOffset: 200, lagMs, bytesLeft: 200 - endOffset, bytesPerSecond: 5 }) as PartitionCopy;
  const copies = [copy(200, 100), copy(150, 9_000)];
  expect(sumProgress(copies, 2)).toEqual({
    lagRecords: 50,
    lagSeconds: 9,
    copiedShare: 0.75,
    bytesLeft: 50,
    bytesPerSecond: 10,
    secondsLeft: 5,
  });
  expect(sumProgress(copies, 3)).toMatchObject({ lagRecords: null, lagSeconds: null, secondsLeft: null });
});

test("a topic that is linked just after the link controller's report is promoted", async () => {
  const texts = new Map([[LINKED_TOPICS.layout.name("id"), JSON.stringify({ link: "old", state: "copying", revision: 0 })]]);
  const image = {
    configuredResources: () => ["id"],
    getConfigs: (type: number) => (type === LINKED_TOPICS.layout.type ? texts : undefined),
    getTopicById: () => ({ name: "t", partitionCount: 1 }),
    getPartition: () => undefined,
  };
  const topics = [{ name: "t", errorCode: ErrorCodes.NONE, partitions: [{ replicaNodes: [1] }] }];
  const ports = {
    sources: { open: () => ({ metadata: async () => ({ topics }), close: () => {} }) },
    clusterCopies: { catchUp: async () => [{ topicId: "id", partition: 0, logStartOffset: 0, endOffset: 0 }] },
    switchedGroups: { afterSwitch: async () => {} },
  };
  const metadata = { image, readOn: () => undefined };
  const parts = {
    clock: new ManualClock(),
    metadata,
    editor: { editLinks: async () => undefined },
    ports,
    askLinkController: async () => ({ unlinked: [{ topic: "t", problem: null }] }),
  };
  const promotion = new Promotion(parts as never, { name: "old" } as never, { topics: ["*"], isDryRun: false, isForced: true });
  expect(await promotion.run()).toMatchObject([{ topic: "t", outcome: "done" }]);
});

test("producer ids jump to between 2^44 and 2^52", () => {
  for (const nextInt of [() => 0, (bound: number) => bound - 1])
    expect(drawProducerIdFloor({ nextInt } as never)).toBeWithin(2 ** 44, 2 ** 52);
});
