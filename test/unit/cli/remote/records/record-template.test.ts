/** The format strings of `weir consume`: the bytes that they print, and the options that they reject. */
import { expect, test } from "bun:test";
import { Command } from "commander";
import type { BrokerSession } from "../../../../../src/cli/remote/broker-session.ts";
import { addConsumeSubcommand } from "../../../../../src/cli/remote/records/consume-subcommand.ts";
import { RecordPrinter, type Rendering } from "../../../../../src/cli/remote/records/print-records.ts";
import { parseFormat } from "../../../../../src/cli/remote/records/record-format.ts";
import type { ConsumedRecord } from "../../../../../src/client/consumer.ts";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const RECORD: ConsumedRecord = { partition: 2, offset: 7n, timestamp: 1777636800000n, key: bytes("k"), value: bytes("paid"), headers: [] };

/** Each character of the result is one byte. */
async function render(format: string, fields: Partial<ConsumedRecord> = {}, options: Partial<Rendering> = {}): Promise<string> {
  const printed: Uint8Array[] = [];
  const session: Partial<BrokerSession> = { print: async (data) => printed.push(Buffer.from(data)) > 0, warn: () => {} };
  const printer = new RecordPrinter(session as BrokerSession, {
    topic: "orders",
    format: parseFormat(format),
    keySeparator: "\t",
    nullMarker: undefined,
    decoding: undefined,
    decoders: { key: undefined, value: undefined, headers: new Map() },
    searches: [],
    searchesDecoded: true,
    isTerminal: false,
    ...options,
  });
  await printer.print([{ ...RECORD, ...fields }]);
  return Buffer.concat(printed).toString("latin1");
}

test("each token and escape prints its bytes, and no line feed is added", async () => {
  expect(await render("%t %p %o %T %K %k %S %R%s")).toBe("orders 2 7 1777636800000 1 k 4 \0\0\0\x04paid");
  expect(await render("%%s\\t\\r\\n\\\\n\\x00|\\xff|\\x02c|é")).toBe("%s\t\r\n\\n\0|\xff|,|\xc3\xa9");
});

test("binary keys, values and headers are printed byte for byte", async () => {
  const headers = [
    { key: "a", value: bytes("\0\xfe") },
    { key: "\ufffd", keyBytes: bytes("\xff"), value: null },
    { key: "a", value: bytes("") },
  ];
  expect(await render("%k|%s|%h", { key: bytes("\xff\0"), value: bytes("%k\\n\x80"), headers })).toBe(
    "\xff\0|%k\\n\x80|a=\0\xfe,\xff=NULL,a=",
  );
});

test("the lengths and the null marker tell null from empty", async () => {
  const [absent, empty] = [
    { key: null, value: null },
    { key: bytes(""), value: bytes("") },
  ];
  expect(await render("%K[%k]%S[%s]%R", absent)).toBe("-1[]-1[]\xff\xff\xff\xff");
  expect(await render("%k[%s]", absent, { nullMarker: "-" })).toBe("-[-]");
  expect(await render("%K[%k]%S[%s]%R", empty, { nullMarker: "-" })).toBe("0[]0[]\0\0\0\0");
});

test("after decoding, %R is the length of the printed value, and %S the stored length", async () => {
  const decoders: Rendering["decoders"] = { key: "hex", value: "hex", headers: new Map([["a", "hex"]]) };
  const headers = ["a", "b"].map((key) => ({ key, value: bytes("1") }));
  expect(await render("%k %S %R%s %h", { headers }, { decoders })).toBe("6b 4 \0\0\0\x0870616964 a=31,b=1");
});

test("a terminal gets a line for each record, and the control characters of a record escaped", async () => {
  const value = bytes("\x1b[2J");
  expect(await render(String.raw`\x1b[1m%s`, { value }, { isTerminal: true })).toBe("\x1b[1m\\x1b[2J\n");
  expect(await render(String.raw`%s\n`, {}, { isTerminal: true })).toBe("paid\n");
});

/** Returns whether the command would have connected. */
async function start(...args: string[]): Promise<boolean> {
  let hasRun = false;
  const program = new Command().exitOverride();
  addConsumeSubcommand(program, async () => {
    hasRun = true;
  });
  await program.parseAsync(["consume", "orders", ...args], { from: "user" });
  return hasRun;
}

test.each([
  ["%z", "%z is not a token"],
  ["%s%", "% is not a token"],
  ["%s\\q", "\\q is not an escape"],
  ["%s\\x", "\\x is not an escape"],
  ["%s\\x2cab", "\\x2cab is not one byte"],
  ["jsno", "key-value, json"],
])("the format %s is an error that names the cause", async (format, cause) => {
  await expect(start("--format", format)).rejects.toMatchObject({ code: "usage", remedy: expect.stringContaining(cause) });
});

test.each([
  ["%k,%s", "--key-separator :"],
  ["%s", "--output json"],
  ["%s", "--key-decoder hex"],
  ["%s", "--key-schema keys"],
  ["%k", "--value-decoder hex"],
  ["%k", "--value-schema values"],
  ["%s", "--header-decoder hex"],
  ["%o", "--null-marker none"],
  ["%o", "--decode"],
  ["%k", "--decode --key-decoder hex"],
])("the format %s rejects %s, which would have no effect", async (format, options) => {
  const args = options.split(" ");
  await expect(start("--format", `${format}\\n`, ...args)).rejects.toMatchObject({
    code: "usage",
    message: expect.stringContaining(args[0]!),
  });
});

test("a decoder is accepted if its part is printed or searched", async () => {
  expect(await start("--format", "%k %h\\n", "--key-decoder", "hex", "--header-decoder", "hex")).toBe(true);
  expect(await start("--format", "%o\\n", "--value-decoder", "hex", "--filter", "ff")).toBe(true);
});
