import { describe, expect, test } from "bun:test";
import { judgeLifecycle } from "../../../../src/cli/doctor/doctor-lifecycle.ts";

describe("lifecycle rules", () => {
  const rule = { id: "old", prefix: "", isEnabled: true, harms: true };
  test("one of the whole bucket, above or below our prefix is a failure", () => {
    for (const prefix of ["", "we", "weir/", "weir/x/"]) expect(judgeLifecycle([{ ...rule, prefix }], "weir").verdict).toBe("failed");
  });
  test("another prefix, a disabled rule, a harmless one are fine", () => {
    const rules = [
      { ...rule, prefix: "weird" },
      { ...rule, isEnabled: false },
      { ...rule, harms: false },
    ];
    expect(judgeLifecycle(rules, "weir").verdict).toBe("ok");
  });
});
