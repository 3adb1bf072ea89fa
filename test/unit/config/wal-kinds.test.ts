import { expect, test } from "bun:test";
import { parseWal } from "../../../src/config/storage-urls.ts";
import { getWalKind, isWalReachable, tryWalKindAt, type WalKind } from "../../../src/config/wal-kinds.ts";

const kindOf = (setting: string): WalKind => getWalKind(parseWal(setting, "a test"));

test.each([
  ["memory:", "memory:", true, []],
  ["file:/data/wal?size=33554432", "file:/data/wal", true, ["file", "/data/wal", 33554432]],
  ["block:/dev/disk", "block:/dev/disk", false, ["block", "/dev/disk"]],
])("wal=%s is registered as %s, and formats itself: %p", (setting, place, formatsItself, openedWith) => {
  const kind = kindOf(setting);
  expect([kind.renderSetting(), kind.describe(), kind.formatsItself]).toEqual([setting, place, formatsItself]);
  expect(tryWalKindAt(place)?.describe()).toBe(place);
  expect(kind.open<unknown[]>({ openMemory: () => [], openPath: (...words) => words })).toEqual(openedWith);
});

test.each([
  ["file:/wal", "here", true],
  ["block:/dev/disk", "here", true],
  ["file:/wal", "elsewhere", false],
  ["block:/dev/disk", "elsewhere", false],
  ["memory:", "here", false],
  ["tape:/dev/st0", "here", false],
])("the WAL %s of a broker that ran %s can be reached: %p", (walPlace, machineId, isReachable) => {
  expect(isWalReachable({ machineId, walPlace }, "here")).toBe(isReachable);
});
