import { expect, test } from "bun:test";
import { parseFrom } from "../../../../src/cli/remote/consume-command.ts";

test("places to consume from", () => {
  expect(parseFrom("beginning")).toEqual({ kind: "place", timestamp: -2n });
  expect(parseFrom("17")).toEqual({ kind: "offset", offset: 17n });
  expect(parseFrom("@17")).toEqual({ kind: "place", timestamp: 17n });
  expect(parseFrom("1970-01-01T00:00:01Z")).toEqual({ kind: "place", timestamp: 1000n });
  expect(() => parseFrom("-1")).toThrow('invalid value for --from: "-1"');
});
