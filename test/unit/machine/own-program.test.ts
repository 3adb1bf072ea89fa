import { expect, test } from "bun:test";
import { describeHeap } from "../../../src/machine/own-program.ts";

test("a child's garbage collector plans with the smaller of its share and its parent's", () => {
  const plan = (inherited?: string) => describeHeap(256.5, { HOME: "/home", BUN_JSC_forceRAMSize: inherited });
  expect(plan()).toMatchObject({ HOME: "/home", BUN_JSC_forceRAMSize: "256" });
  expect([plan("1024"), plan("100"), plan("")].map(({ BUN_JSC_forceRAMSize }) => BUN_JSC_forceRAMSize)).toEqual(["256", "100", "256"]);
});
