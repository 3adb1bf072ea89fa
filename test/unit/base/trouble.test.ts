import { expect, test } from "bun:test";
import { ignoreTrouble, keepTrouble, messageOf, stackOf, Trouble, unlessTrouble } from "../../../src/base/trouble.ts";

test("whatever was thrown has a text", () => {
  expect(messageOf(new Trouble({ code: "gone", message: "the disk is gone", retryable: false }))).toBe("the disk is gone");
  expect(messageOf(new TypeError())).toBe("TypeError");
  expect([messageOf("a string"), messageOf(undefined), messageOf({ toString: () => "an object" })]).toEqual([
    "a string",
    "undefined",
    "an object",
  ]);
});

test("a stack is given where there is one", () => {
  expect(stackOf(new Error("unexpected"))).toContain("trouble.test.ts");
  const bare = new Error("bare");
  delete bare.stack;
  expect([stackOf(bare), stackOf(7)]).toEqual(["bare", "7"]);
});

test("only troubles are caught, and only those with the code if one is named", async () => {
  const trouble = new Trouble({ code: "gone", message: "the disk is gone", retryable: false });
  const bug = new TypeError("a bug");
  expect([keepTrouble(trouble), ignoreTrouble(trouble)]).toEqual([trouble, undefined]);
  for (const handle of [keepTrouble, ignoreTrouble]) expect(() => handle(bug)).toThrow(bug);
  expect(await unlessTrouble(Promise.resolve(1), "gone")).toBe(1);
  expect(await unlessTrouble(Promise.reject(trouble), "gone")).toBeUndefined();
  await expect(unlessTrouble(Promise.reject(trouble), "full")).rejects.toBe(trouble);
  await expect(unlessTrouble(Promise.reject(bug), "gone")).rejects.toBe(bug);
});

test("the runtime's advice about `verbose: true` appears in no message", async () => {
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: (socket) => void socket.end() } });
  const error: unknown = await fetch(`http://127.0.0.1:${server.port}/`).catch((caught: unknown) => caught);
  expect(String(error)).toContain("verbose");
  const trouble = new Trouble({ code: "example", message: `${error}; more`, retryable: true });
  for (const text of [messageOf(error), stackOf(error), trouble.message]) expect(text).not.toContain("verbose");
  expect(trouble.message).toEndWith("closed unexpectedly; more");
});
