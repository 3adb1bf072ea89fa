/** A build step is skipped exactly while its inputs, its facts and its output are as they were. */
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beginStep, isCurrent, type Step } from "../../../scripts/lib/stamp.ts";
import { TemporaryFolder } from "../../support/temporary.ts";

const step: Step = { inputs: ["in"], facts: ["host"], outputs: ["out"], stamp: "stamps/x" };

test("current after the stamp; stale after any change", () => {
  const root = mkdtempSync(join(tmpdir(), "weir-stamp-"));
  try {
    mkdirSync(join(root, "in", "target"), { recursive: true });
    writeFileSync(join(root, "in", "a"), "1");
    writeFileSync(join(root, "out"), "made");
    expect(isCurrent(root, step)).toBe(false);
    beginStep(root, step)();
    expect(isCurrent(root, step)).toBe(true);

    writeFileSync(join(root, "in", "target", "cache"), "ignored");
    expect(isCurrent(root, step)).toBe(true);
    expect(isCurrent(root, { ...step, facts: ["arm64"] })).toBe(false);
    writeFileSync(join(root, "in", "a"), "2");
    expect(isCurrent(root, step)).toBe(false);
    writeFileSync(join(root, "in", "a"), "1");
    writeFileSync(join(root, "in", "b"), "");
    expect(isCurrent(root, step)).toBe(false);
    rmSync(join(root, "in", "b"));
    rmSync(join(root, "out"));
    expect(isCurrent(root, step)).toBe(false);
  } finally {
    rmSync(root, { recursive: true });
  }
});

test("a step that was interrupted, or has made no output, is not current", () => {
  using folder = new TemporaryFolder("stamp");
  expect(beginStep(folder.path, step)).toThrow("the build ended without out");
  writeFileSync(join(folder.path, "out"), "made");
  expect(isCurrent(folder.path, step)).toBe(false);
  beginStep(folder.path, step)();
  expect(isCurrent(folder.path, step)).toBe(true);
  // A build for another target begins to replace the output, and never ends.
  beginStep(folder.path, { ...step, facts: ["arm64"] });
  expect(isCurrent(folder.path, step)).toBe(false);
});
