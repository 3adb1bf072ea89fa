import { describe, expect, test } from "bun:test";
import { compareLogs } from "../../../../src/client/links/compare-logs.ts";
import { returnTopics } from "../../../../src/client/links/return-link.ts";
import { verifyLink } from "../../../../src/client/links/verify-link.ts";
import { type Acl, PatternType, Permission } from "../../../../src/security/acl.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { batch, codecs, fail, makeStatus, marker, NOW_MS, OF_TRANSACTION, ScriptedSides } from "./scripted-sides.ts";

const LOG = [batch(0, "a=1 b=1"), batch(2, "c=1 a=2 d=1"), batch(5, "e=1")];
const acl = (user: string, topic = "orders"): Acl => ({
  resourceType: AclResource.TOPIC,
  resourceName: topic,
  patternType: PatternType.LITERAL,
  principal: `User:${user}`,
  host: "*",
  operation: Operation.READ,
  permission: Permission.ALLOW,
});
const verify = (sides: ScriptedSides, sinceMs?: bigint) => verifyLink(sides, { topics: ["*"], sinceMs });

/** "CODE@OFFSET" of all that keeps the verification from passing. */
async function failures(sides: ScriptedSides): Promise<readonly string[]> {
  const { passed, differences, unread } = await verify(sides);
  const found = [...differences, ...unread].map(({ code, offset }) => (offset === undefined ? code : `${code}@${offset}`));
  expect(passed).toBe(found.length === 0);
  return found;
}

describe("records", () => {
  test("equal logs pass, with the SHA-256 of their batches", async () => {
    const { passed, partitions } = await verify(new ScriptedSides(LOG));
    const sha256 = Bun.SHA256.hash(Buffer.concat(LOG), "hex");
    expect({ passed, partitions }).toMatchObject({ passed: true, partitions: [{ topic: "orders", start: 0, end: 6, sha256 }] });
  });

  test("one changed byte of a value is named with its topic, partition and offset", async () => {
    const { differences } = await verify(new ScriptedSides(LOG, LOG.with(1, batch(2, "c=1 a=3 d=1"))));
    expect(differences).toEqual([
      { code: "record-differs", message: "the records differ in their value", topic: "orders", partition: 0, offset: 3 },
    ]);
  });

  test.each([false, true])("no changed byte of a batch passes (compacted: %p)", async (isCompacted) => {
    for (let at = 0; at < LOG[1]!.length; at++) {
      const sides = new ScriptedSides(LOG, LOG.with(1, LOG[1]!.with(at, LOG[1]![at]! ^ 1)));
      expect(await failures(isCompacted ? sides.compacted() : sides), `byte ${at}`).not.toEqual([]);
    }
  });

  test("one missing record is named, on either side", async () => {
    const holed = LOG.with(1, batch(2, "c=1 - d=1"));
    expect(await failures(new ScriptedSides(LOG, holed))).toEqual(["record-missing@3"]);
    expect(await failures(new ScriptedSides(holed, LOG))).toEqual(["record-missing@3"]);
  });

  test("a transaction must end alike", async () => {
    const sides = new ScriptedSides([batch(0, "a=1", OF_TRANSACTION), marker(1)]);
    sides.source.aborted = [0];
    expect(await failures(sides)).toEqual(["transaction-differs@0"]);
    sides.copy.aborted = [0];
    expect(await failures(sides)).toEqual([]);
    sides.copy.openAt = 0;
    expect(await failures(sides)).toEqual(["transaction-differs@0"]);
  });

  test("the copy must reach the end that the source had at the beginning, and no later one", async () => {
    expect(await failures(new ScriptedSides(LOG, LOG.slice(0, 2)))).toEqual(["copy-behind@5"]);
    expect(await failures(new ScriptedSides(LOG.slice(0, 2), LOG))).toEqual(["source-behind@5"]);
    const loaded = new ScriptedSides(LOG.slice(0, 2), LOG.slice(0, 1));
    loaded.clock.onSleep = () => {
      [loaded.source.batches, loaded.copy.batches] = [LOG, LOG.slice(0, 2)];
    };
    expect(await failures(loaded)).toEqual([]);
  });

  test("a start that only the copy has is noted, and one that it lacks is a difference", async () => {
    const trimmed = new ScriptedSides([batch(2, "- a=2 d=1"), LOG[2]!], LOG);
    trimmed.source.start = 3;
    expect(await verify(trimmed)).toMatchObject({ passed: true, notes: [{ code: "start-differs", offset: 0 }] });
    const short = new ScriptedSides(LOG);
    short.copy.start = 2;
    expect(await failures(short)).toEqual(["record-missing@0"]);
    expect((await verify(short, 2n)).passed).toBe(true);
  });

  test("retention during the run is no difference, and hides none behind it", async () => {
    for (const [last, found] of [["e=1", []] as const, ["e=2", ["record-differs@5"]] as const]) {
      const sides = new ScriptedSides(LOG, LOG.with(2, batch(5, last)));
      sides.source.beforeFetch = (offset) => {
        if (offset === 2) sides.source.start = sides.copy.start = 5;
      };
      expect(await failures(sides)).toEqual(found);
    }
  });

  test("what cannot be read does not pass", async () => {
    const sides = new ScriptedSides(LOG);
    sides.source.beforeFetch = fail;
    expect(await failures(sides)).toEqual(["broker-unreachable"]);
    const silent = new ScriptedSides(LOG);
    silent.source.fetch = silent.copy.fetch = async () => ({ records: null, abortedTransactions: null });
    expect(await failures(silent)).toEqual(["log-unreadable"]);
  });
});

describe("compaction", () => {
  const bothWays = async (whole: Uint8Array[], cleaned: Uint8Array[], aborted: number[] = []) => {
    const [left, right] = [new ScriptedSides(whole, cleaned).compacted(), new ScriptedSides(cleaned, whole).compacted()];
    left.source.aborted = right.copy.aborted = aborted;
    const found = await failures(left);
    expect(await failures(right)).toEqual(found);
    return found;
  };

  test("only a superseded record may be missing", async () => {
    expect(await bothWays(LOG, LOG.with(0, batch(0, "- b=1")))).toEqual([]);
    expect(await bothWays(LOG, LOG.slice(1))).toEqual(["record-missing@1"]);
    expect(await bothWays(LOG, LOG.with(1, batch(2, "c=1 - d=1")))).toEqual(["record-missing@3"]);
  });

  test("an aborted record may be missing, and supersedes nothing", async () => {
    const whole = [batch(0, "a=1"), batch(1, "a=2", OF_TRANSACTION), marker(2), batch(3, "z=1")];
    expect(await bothWays(whole, [whole[0]!, whole[3]!], [1])).toEqual([]);
    expect(await bothWays(whole, [whole[3]!], [1])).toEqual(["record-missing@0"]);
  });

  test("a tombstone may be missing only when it has expired", async () => {
    const withTombstone = (ageMs: bigint) => [batch(0, "a=1"), batch(1, "a", { timestamp: NOW_MS - ageMs }), batch(2, "z=1")];
    expect(await bothWays(withTombstone(2000n), [batch(2, "z=1")])).toEqual([]);
    expect(await bothWays(withTombstone(500n), [batch(2, "z=1")])).toEqual(["record-missing@1"]);
  });

  test("a record that is written during the run can supersede", async () => {
    const sides = new ScriptedSides(LOG).compacted();
    sides.source.beforeFetch = () => {
      sides.source.batches = [...LOG.slice(1), batch(6, "b=2")];
    };
    expect(await failures(sides)).toEqual([]);
  });

  test("more missing keys than a pass keeps are all checked", async () => {
    const keys = Array.from({ length: 20 }, (_, index) => `k${index}=1`);
    for (const lost of [-1, ...keys.keys()]) {
      const later = batch(20, [...keys.map((word, index) => (index === lost ? "x=1" : word))].join(" "));
      const { views } = new ScriptedSides([batch(0, keys.join(" ")), later], [later]);
      const bounds = { source: { start: 0, stable: 40, end: 40 }, copy: { start: 0, stable: 40, end: 40 } };
      const range = { topic: "orders", partition: 0, start: 0, end: 40, state: "linked", bounds } as const;
      const { difference } = await compareLogs({
        ...range,
        views,
        codecs,
        compaction: { expiredBeforeMs: 0, maxKeys: 3 },
        onProgress() {},
      });
      expect(difference?.offset ?? -1).toBe(lost);
    }
  });
});

describe("after a switch", () => {
  test("a promoted topic is compared up to the switch", async () => {
    const promoted = (end: number) => new ScriptedSides(LOG, LOG.with(2, batch(5, "new=1")), { state: "promoted", endOffsets: [end] });
    expect(await failures(promoted(5))).toEqual(["beyond-switch@5"]);
    expect(await failures(promoted(6))).toEqual(["record-differs@5"]);
  });

  test("only returned records may lie beyond a promotion", async () => {
    const sides = new ScriptedSides(LOG.slice(0, 2), LOG, { state: "promoted", endOffsets: [5] });
    await returnTopics(sides, ["*"], () => {});
    expect(await verify(sides)).toMatchObject({ passed: true, notes: [{ code: "beyond-switch" }] });
    sides.source.emptyPartitions = 1;
    expect(await failures(sides)).toEqual(["partition-count-differs"]);
  });

  test("settings and ACLs are still compared, and only the ACLs of switched topics may differ while others are copies", async () => {
    const sides = new ScriptedSides(LOG, LOG, { state: "promoted", endOffsets: [6] });
    sides.source.acls = [acl("ana", "orders"), acl("ana", "other")];
    sides.copy.settings["delete.retention.ms"] = "5";
    const { passed, notes } = await verify(sides);
    expect([passed, notes.map(({ code }) => code)]).toEqual([true, ["acl-missing", "acl-missing", "setting-differs"]]);
    sides.status = makeStatus([sides.status.topics[0]!, { topic: "other" }]);
    expect((await verifyLink(sides, { topics: ["orders"] })).differences).toMatchObject([{ message: expect.stringMatching(/other$/) }]);
    sides.source.acls = [
      { ...acl("ana"), resourceType: AclResource.GROUP },
      { ...acl("ana"), patternType: PatternType.PREFIXED },
    ];
    expect((await verifyLink(sides, { topics: ["orders"] })).differences).toMatchObject([{ code: "acl-missing" }, { code: "acl-missing" }]);
  });

  test("a failed-over topic is compared up to its gap, and may have aborted what was open", async () => {
    const source = [LOG[0]!, batch(2, "t=1", OF_TRANSACTION), marker(3), batch(4, "lost=1")];
    const failedOver = (copied: Uint8Array[], end: number) => {
      const sides = new ScriptedSides(source, [...copied, marker(2 ** 32 + end)], { state: "failed-over" });
      sides.copy.aborted = [2];
      return failures(sides);
    };
    expect(await failedOver(source.slice(0, 2), 3)).toEqual(["beyond-switch@3"]);
    expect(await failedOver(source.slice(0, 1), 3)).toEqual(["beyond-switch@3", "record-missing@2"]);
    expect(await failedOver(source.slice(0, 3), 4)).toEqual(["beyond-switch@4", "transaction-differs@2"]);
  });
});

describe("around the records", () => {
  const withGroup = (atSource: number, here: number): ScriptedSides => {
    const sides = new ScriptedSides(LOG);
    sides.source.groups.set("billing", atSource);
    sides.copy.groups.set("billing", here);
    return sides;
  };

  test("one offset of an idle group that differs is named", async () => {
    expect(await verify(withGroup(4, 4))).toMatchObject({ passed: true, groupCount: 1 });
    expect(await failures(withGroup(4, 5))).toEqual(["group-offset-differs@4"]);
    const sides = withGroup(4, 3);
    expect((await verify(sides)).differences).toMatchObject([{ group: "billing", topic: "orders", partition: 0, offset: 4 }]);
  });

  const BILLING = { group: "billing", state: "moved", membersAtSource: 0, topics: ["orders"] } as const;
  const [MOVED, COPIED] = [
    { copiedTopics: [], movedTopics: ["orders"] },
    { copiedTopics: ["orders"], movedTopics: ["other"] },
  ];

  test.each([
    [MOVED, 5, []],
    [MOVED, 3, ["group-behind-source@4"]],
    [{}, 3, ["group-behind-source@4"]],
    [COPIED, 5, ["group-offset-differs@4"]],
  ])("a moved group with %j is at 4 at the source, and at %d here", async (states, here, found) => {
    const sides = withGroup(4, here);
    sides.status = makeStatus([{}], { groups: [{ ...BILLING, ...states }] });
    expect(await failures(sides)).toEqual(found);
  });

  test("a promoted topic lacks the offset of a group that the link has never copied", async () => {
    const sides = new ScriptedSides(LOG);
    sides.source.groups.set("billing", 1);
    sides.status = makeStatus([{ state: "promoted", endOffsets: [sides.copy.end] }]);
    expect(await failures(sides)).toEqual(["group-behind-source@1"]);
  });

  test("an offset that only this cluster has is a difference if the link copies the group, and a note otherwise", async () => {
    const sides = withGroup(4, 4);
    sides.source.readGroupOffsets = async () => ({ isShare: false, offsets: [{ topic: "other", partition: 0, offset: 1 }] });
    expect(await verify(sides)).toMatchObject({ passed: true, notes: [{ code: "group-offset-only-here" }] });
    sides.status = makeStatus([{}], { groups: [{ ...BILLING, ...COPIED }] });
    expect(await failures(sides)).toEqual(["group-offset-only-here@4"]);
  });

  test("a group without offsets has members in both clusters", async () => {
    const sides = new ScriptedSides(LOG);
    for (const side of [sides.source, sides.copy]) Object.assign(side, { members: 1, listGroups: async () => ["billing"] });
    sides.status = makeStatus([{}], { groups: [BILLING] });
    expect((await verify(sides)).differences).toMatchObject([{ code: "group-split", group: "billing" }]);
  });

  test.each([
    [10, []],
    [60, ["group-offset-differs@100"]],
  ])("the offset of an active group is %d s behind", async (lagSeconds, found) => {
    const sides = withGroup(100, 100 - lagSeconds);
    sides.clock.onSleep = () => {
      const offset = 100 + Math.floor(sides.clock.monotonicMs() / 1000);
      sides.source.groups.set("billing", offset);
      sides.copy.groups.set("billing", offset - lagSeconds);
    };
    expect(await failures(sides)).toEqual(found);
  });

  test("topics, partition counts, settings and ACLs are compared", async () => {
    const sides = new ScriptedSides(LOG);
    Object.assign(sides.source, { topics: ["orders", "new", "__consumer_offsets"], emptyPartitions: 1, acls: [acl("one"), acl("two")] });
    sides.source.settings["delete.retention.ms"] = "5";
    sides.source.settings["remote.storage.enable"] = "true";
    sides.copy.settings["remote.storage.enable"] = "false";
    sides.copy.acls = [acl("two"), acl("three")];
    expect(await failures(sides)).toEqual(["acl-missing", "topic-not-linked", "partition-count-differs", "setting-differs"]);
    sides.status = makeStatus([{}], { acls: "none", excludePatterns: ["new"] });
    expect(await failures(sides)).toEqual(["partition-count-differs", "setting-differs"]);
  });

  test("an ACL or a setting that only this cluster has is named", async () => {
    const sides = new ScriptedSides(LOG);
    sides.source.acls = [acl("ana")];
    sides.copy.acls = [acl("ana"), acl("own")];
    expect(await verify(sides)).toMatchObject({ passed: true, notes: [{ code: "acl-only-here" }] });
    sides.copy.acls.push(acl("ana", "secret"), acl("*"));
    sides.copy.settings["segment.ms"] = "5";
    expect(await failures(sides)).toEqual(["acl-only-here", "acl-only-here", "setting-differs"]);
  });

  test("a topic that only this cluster has is a difference while the link forwards, and the way back names it", async () => {
    const sides = new ScriptedSides(LOG);
    sides.copy.topics = ["orders", "new", "of-other-link", "__consumer_offsets"];
    sides.otherTopics = ["of-other-link"];
    const named = { code: "topic-only-here", topic: "new" };
    expect(await verify(sides)).toMatchObject({ passed: true, notes: [named] });
    sides.status = makeStatus([{}], { forwards: true });
    expect(await verify(sides)).toMatchObject({ passed: false, differences: [named] });
    expect((await returnTopics(sides, ["*"], () => {})).notes).toMatchObject([{ code: "topic-not-promoted" }, named]);
  });

  test("a max.message.bytes that cannot be higher here is only noted", async () => {
    const sides = new ScriptedSides(LOG);
    sides.source.settings["max.message.bytes"] = "2000000000";
    expect(await failures(sides)).toEqual(["setting-differs"]);
    sides.status = makeStatus([{}], { warnings: [{ code: "link-setting-lowered", message: "", topic: "orders" }] });
    expect(await verify(sides)).toMatchObject({ passed: true, notes: [{ code: "setting-lowered" }] });
  });

  test("another cluster at the source's address is refused, and so is a pattern without topics", async () => {
    const sides = new ScriptedSides(LOG);
    await expect(verifyLink(sides, { topics: ["x*"] })).rejects.toMatchObject({ code: "link-no-match" });
    sides.source.clusterId = "copy";
    await expect(verify(sides)).rejects.toMatchObject({ code: "wrong-source" });
  });
});
