/** The CSV of `weir group reset --from-file`: what is read, and which line an error names. */
import { expect, test } from "bun:test";
import { parseOffsetsFile, renderOffsetsFile } from "../../../../../src/cli/remote/groups/offsets-file.ts";
import { fitIntoLog } from "../../../../../src/cli/remote/groups/reset-from-file.ts";

const read = (text: string, group?: string) => parseOffsetsFile("plan.csv", text, group);
const failure = (message: string) => expect.objectContaining({ exitCode: 2, message: expect.stringContaining(message) });

test("Kafka's export of one group keeps names that look like numbers, and offsets above 2^53", () => {
  expect(read('007,0,9\n"a.long-topic-name_of-more-than-24",1,9007199254740993\n\n', "billing").rows).toEqual([
    { line: 1, group: "billing", topic: "007", partition: 0, offset: 9n },
    { line: 2, group: "billing", topic: "a.long-topic-name_of-more-than-24", partition: 1, offset: 9007199254740993n },
  ]);
});

test("Kafka's export of several groups keeps every character of their names", () => {
  const { rows } = read('zürich;1,t,0,1\n"#x",t,0,1\n"b\\s",t,0,1\n"a,b ""c""",t,0,1\n" sp",t,0,1\n1e3,t,0,1\n\n');
  expect(rows.map(({ group }) => group)).toEqual(["zürich;1", "#x", "b\\s", 'a,b "c"', " sp", "1e3"]);
});

test.each([
  "orders,1,20\r\n,,\r\n",
  "orders,1,20\r",
  "orders,1,20,\n",
  "orders,1,20\norders,1,20, ,\n",
  "billing,orders,1,20,\nbilling,orders,1,20\n",
  ' orders , "1" , 20 ',
  "orders,1,20\norders,1,20\n",
])("a spreadsheet's form of a row gives that row: %j", (text) => {
  expect(read(text, "billing").rows).toMatchObject([{ group: "billing", topic: "orders", partition: 1, offset: 20n }]);
});

test("a written file gives the same rows, whatever the group and the topics are called", () => {
  const group = ' #a,"b"\n';
  const rows = ["topic", "007", "-1e3", "a.b_c"].map((topic, partition) => ({ topic, partition, offset: 9007199254740993n }));
  expect(renderOffsetsFile(rows)).toStartWith("topic,0,9007199254740993\n007,1,");
  expect(read(renderOffsetsFile(rows), group).rows).toMatchObject(rows.map((row) => ({ ...row, group })));
});

test("the rows of other groups than the named one are reported as skipped", () => {
  expect(read("audit,t,0,1\nbilling,t,0,2\n", "billing")).toMatchObject({ rows: [{ line: 2, offset: 2n }], skipped: [{ line: 1 }] });
});

test.each([
  ["orders,1,1e3", '"1e3" is not a valid offset'],
  ["orders,1,1.0", '"1.0" is not a valid offset'],
  ["orders,1,-1", '"-1" is not a valid offset'],
  ['orders,1,"1,234"', '"1,234" is not a valid offset'],
  ["orders,1,1,234", '"orders,1,1,234" does not have the fields'],
  ["orders,1.0,5", '"1.0" is not a valid partition'],
  ["orders,1,", "the offset is empty"],
  [",1,5", "the topic is empty"],
  ["orders,0,6", "orders:0 has offset 6 here, and 5 in line 1"],
  ["topic,partition,offset", "the file cannot have a header"],
  ["Offset,Group,Topic,Partition", "the file cannot have a header"],
  ["orders;1;20", "its fields are separated by semicolons or tabs"],
  ["orders\t1\t20", "its fields are separated by semicolons or tabs"],
  ["#orders,1,5", "the file cannot have comments"],
  ['"orders,1,5\norders,2,5', "a quote is misplaced"],
  ['"orders";1;5', "a quote is misplaced"],
])("the line %j is an error that names the line", (line, problem) => {
  expect(() => read(`orders,0,5\r\n,,\r\n${line}\n`, "billing")).toThrow(failure(`line 3 of plan.csv: ${problem}`));
});

test("a file that gives no offset to a known group is an error", () => {
  for (const text of ["", "\n\n", ",,\n"]) expect(() => read(text, "billing")).toThrow(failure("has no offsets"));
  expect(() => read("orders,0,5")).toThrow(failure("line 1 of plan.csv: it names no group"));
  expect(() => read("orders,0,1,234", "billing")).toThrow(failure('no line has group "billing"'));
});

test("an offset before the log becomes its start, and an offset or a partition beyond it is an error", () => {
  const bounds = { topics: new Map(), starts: new Map([["orders-0", 100n]]), ends: new Map([["orders-0", 200n]]) };
  const fit = (offset: bigint, partition = 0) =>
    fitIntoLog("plan.csv", { line: 7, group: "g", topic: "orders", partition, offset }, bounds);
  expect({ before: fit(40n), within: fit(150n), end: fit(200n) }).toEqual({ before: 100n, within: 150n, end: 200n });
  expect(() => fit(201n)).toThrow(failure("line 7 of plan.csv: offset 201 is beyond the end"));
  expect(() => fit(150n, 1)).toThrow(failure("line 7 of plan.csv: topic orders has no partition 1"));
});
