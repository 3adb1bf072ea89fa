import { expect, test } from "bun:test";
import { formatRanges } from "../../../../src/console/pages/kit/format.ts";
import { type Answer, FileImport } from "../../../../src/console/pages/messages/write/file-import.ts";

type Line = readonly [number: number, text: string];

async function run(
  work: FileImport,
  answer: (lines: readonly Line[], isCheck: boolean, allowsSplit: boolean) => Answer | undefined = () => undefined,
) {
  const sent: Line[] = [];
  const send = async (body: Blob, firstLine: number, isCheck: boolean, allowsSplit: boolean): Promise<Answer> => {
    const all = (await body.text()).split("\n");
    const lines = all.map((text, at): Line => [firstLine + at, text.trim()]).filter(([, text]) => text !== "");
    if (!isCheck) sent.push(...lines);
    return answer(lines, isCheck, allowsSplit) ?? { outcomes: lines.map(() => ({ status: "stored" })) };
  };
  const error = await work.run({ send, signal: new AbortController().signal, onProgress() {} }).then(() => undefined, String);
  return { sent, error };
}

test("every encoding gives the same lines with their numbers, also across pieces", async () => {
  const long = `{${"😀".repeat(300_000)}}`;
  const text = `{ü}\r\n\r\n${long}\r\n \r\n{z}`;
  const utf16 = (more: string) => Buffer.from(more, "utf16le");
  for (const bytes of [Buffer.from(text), Buffer.from(`\uFEFF${text}\r\n\r\n`), utf16(`\uFEFF${text}`), utf16(`\uFEFF${text}`).swap16()]) {
    const work = new FileImport(new Blob([bytes]), 3);
    const { sent } = await run(work);
    expect([
      work.total,
      work.stored,
      Bun.deepEquals(sent, [
        [1, "{ü}"],
        [3, long],
        [5, "{z}"],
      ]),
    ]).toEqual([3, 3, true]);
  }
});

test("a bad line at the end stores nothing", async () => {
  const work = new FileImport(new Blob(["{}\n".repeat(5000), "bad"]), 3);
  const refuse = (lines: readonly Line[]) => (lines.at(-1)![1] === "bad" ? { error: new Error("line 5001") } : undefined);
  expect(await run(work, refuse)).toEqual({ sent: [], error: "Error: line 5001" });
});

test("after a failure it knows each line, and goes on with those that are not stored", async () => {
  const work = new FileImport(new Blob(["{}\n".repeat(5007)]), 3);
  const statuses = ["stored", "not-stored", "stored", "stored", "unknown", "not-stored", "stored"] as const;
  const failure = { outcomes: statuses.map((status) => ({ status })), error: new Error("gone") };
  await run(work, (lines, isCheck) => (!isCheck && lines[0]![0] > 1 ? failure : undefined));
  expect([work.stored, work.nextLine, formatRanges([...work.storedLater]), [...work.unknown]]).toEqual([
    5004,
    5002,
    "5003 to 5004, 5007",
    [5005],
  ]);
  expect((await run(work)).sent.map(([line]) => line)).toEqual([5002, 5005, 5006]);
  expect([work.stored, work.unknown.size]).toEqual([5007, 0]);
});

test("split keys stop the import, unless the file's later pieces refute that", async () => {
  const error = Object.assign(new Error("split"), { code: "keys-split" });
  const endingIn = (last: number) => (lines: readonly Line[], isCheck: boolean, allowsSplit: boolean) =>
    lines.length > 1 && !allowsSplit ? { error } : isCheck ? { outcomes: [{ partition: lines.length > 1 ? 0 : last }] } : undefined;
  const open = () => new FileImport(new Blob(["{}\n".repeat(5001)]), 3);
  expect(await run(open(), endingIn(1))).toEqual({ sent: [], error: "Error: split" });
  expect((await run(open(), endingIn(2))).sent).toHaveLength(5001);
});
