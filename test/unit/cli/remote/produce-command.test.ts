import { expect, test } from "bun:test";
import { readLines } from "../../../../src/cli/remote/produce-command.ts";

test("lines are found across reads, whatever ends them", async () => {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (const text of ["a\r\nb", "b\n", "\n", "last"]) yield Buffer.from(text);
  }
  const lines: string[] = [];
  for await (const some of readLines(chunks())) lines.push(...some.map((line) => Buffer.from(line).toString()));
  expect(lines).toEqual(["a", "bb", "", "last"]);
});
