/** The parent's side, with processes that do what the test says and a clock that moves when told. */
import { expect, test } from "bun:test";
import { LENGTH_BYTES } from "../../../../src/machine/child-frames.ts";
import type { ConfinedProcess, ProcessListener } from "../../../../src/machine/confined-process.ts";
import { IDLE_MS, RESTART_PAUSE_MS } from "../../../../src/schema/decoder/dispatcher.ts";
import { type AnswerKind, decodeRequest, decodeSource, encodeAnswer } from "../../../../src/schema/decoder/frames.ts";
import { MAX_WAITING_BYTES, MAX_WAITING_JOBS } from "../../../../src/schema/decoder/job-queue.ts";
import { ProcessDecoder } from "../../../../src/schema/decoder/process-decoder.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { source, toPayloads } from "./stand-in-format.ts";

const TIMEOUT_MS = 2_000;
const MEMORY_BYTES = 512 * 1024 ** 2;
const TOO_SLOW = "needs more than 2000 ms of processor time (schema.decoder.timeout.ms).";
const UNAVAILABLE = { code: "decoder-unavailable", retryable: true };

class ScriptedProcess implements ConfinedProcess {
  readonly listener: ProcessListener;
  /** The schemas and records of each request. */
  readonly requests: string[][] = [];
  processorMs = 0;
  memoryBytes = 0;
  isKilled = false;
  #hasLimits = false;

  constructor(listener: ProcessListener) {
    this.listener = listener;
  }

  write(chunks: readonly Uint8Array[]): void {
    if (this.#hasLimits) {
      const { schemas, records } = decodeRequest(Buffer.concat(chunks).subarray(LENGTH_BYTES));
      this.requests.push([...schemas.map((schema) => decodeSource(schema).text), ...records.map(String)]);
    }
    this.#hasLimits = true;
  }

  /** Each answer is a kind, or a kind and a body after a blank. */
  say(...answers: string[]): void {
    const encode = ([kind, ...words]: string[]): Buffer => encodeAnswer(kind as AnswerKind, words.join(" "));
    this.listener.onOutput(Buffer.concat(answers.map((answer) => encode(answer.split(" ")))));
  }

  readProcessorMs = (): number => this.processorMs;
  readMemoryBytes = (): number => this.memoryBytes;
  kill(): void {
    this.isKilled = true;
  }
}

/** Settles with the value or the error. */
const outcome = (call: Promise<unknown>): Promise<unknown> => call.catch((error) => error);

function open() {
  const [clock, logger] = [new ManualClock(), new RecordingLogger()];
  const children: ScriptedProcess[] = [];
  const system = { canStart: true };
  const decoder = new ProcessDecoder({
    limits: { timeoutMs: TIMEOUT_MS, memoryBytes: MEMORY_BYTES, areSettings: true },
    clock,
    logger,
    metrics: NO_METRICS,
    start: (listener) => {
      if (!system.canStart) throw new Error("ENOMEM");
      children.push(new ScriptedProcess(listener));
      return children.at(-1)!;
    },
  });
  const child = (): ScriptedProcess => children.at(-1)!;
  return {
    clock,
    logger,
    children,
    system,
    decoder,
    child,
    say: (...answers: string[]) => {
      for (const answer of answers) child().say(answer);
    },
    print: (text: string) => outcome(decoder.print(source(text), "canonical")),
    decode: (...texts: string[]) => outcome(decoder.decode(source("s"), toPayloads(...texts))),
    compute: async (ms: number) => {
      await clock.advance(50);
      child().processorMs += ms;
      await clock.advance(50);
    },
  };
}

test("the process starts at first need, ends when idle, and starts again", async () => {
  const { clock, children, say, print } = open();
  expect([children.length, clock.timerCount]).toEqual([0, 0]);
  const first = print("a");
  say("ready", "parsed", "value A");
  expect(await first).toBe("A");
  await clock.advance(IDLE_MS - 1);
  expect(children[0]!.isKilled).toBe(false);
  await clock.advance(1);
  expect([children[0]!.isKilled, clock.timerCount]).toEqual([true, 0]);
  const second = print("b");
  say("ready", "parsed", "value B");
  expect([await second, children.length]).toEqual(["B", 2]);
});

test("only the slow schema is refused, and for a minute at once", async () => {
  const { clock, logger, children, child, say, print, compute } = open();
  const [slow, copy, honest] = [print("slow"), print("slow"), print("honest")];
  say("ready");
  await compute(TIMEOUT_MS + 10);
  // The killed process is not heard any more.
  children[0]!.say("parsed", "value forged");
  say("ready", "parsed", "value H");
  const refusal = { code: "schema-too-costly", retryable: false, message: `Parsing the schema ${TOO_SLOW}` };
  expect(await Promise.all([slow, copy, honest, print("slow")])).toMatchObject([refusal, refusal, "H", refusal]);
  expect([children[0]!.isKilled, child().requests, logger.names()]).toEqual([true, [["honest"]], ["decoder.limit-exceeded"]]);
  await clock.advance(60_000);
  const later = print("slow");
  say("ready", "parsed", "value S");
  expect(await later).toBe("S");
});

test("a costly comparison counts against neither schema", async () => {
  const { decoder, say, print, compute } = open();
  const compare = () => outcome(decoder.compare(source("new"), source("old"), "backward"));
  const first = compare();
  say("ready", "parsed");
  await compute(TIMEOUT_MS + 10);
  const refusal = { message: `Comparing the schemas ${TOO_SLOW}` };
  expect([await first, await compare()]).toMatchObject([refusal, refusal]);
  const both = [print("new"), print("old")];
  say("ready", "parsed", "value N", "parsed", "value O");
  expect(await Promise.all(both)).toEqual(["N", "O"]);
});

test("a busy machine makes no schema too costly, and a stopped process holds nobody for ever", async () => {
  const { clock, child, say, print, compute } = open();
  const patient = print("a");
  say("ready");
  await compute(TIMEOUT_MS - 10);
  await clock.advance(30_000);
  say("parsed");
  await compute(TIMEOUT_MS - 10);
  say("value A");
  expect(await patient).toBe("A");
  const stuck = [print("b"), print("c")];
  await clock.advance(60_100);
  expect([await Promise.all(stuck), child().isKilled]).toMatchObject([[UNAVAILABLE, UNAVAILABLE], true]);
  const again = print("b");
  say("ready", "parsed", "value B");
  expect(await again).toBe("B");
});

test("memory counts against a job only in a process of its own", async () => {
  const { clock, child, say, print } = open();
  const results = [print("first"), print("honest"), print("too large")];
  say("ready", "parsed", "value F");
  child().listener.onEnd("SIGABRT");
  say("ready", "parsed", "value H", "exhausted", "ready");
  expect(child().requests).toEqual([["too large"]]);
  child().memoryBytes = MEMORY_BYTES + 1;
  await clock.advance(50);
  const message = "Parsing the schema needs more than 512 MiB of memory (schema.decoder.memory.bytes).";
  expect(await Promise.all(results)).toMatchObject(["F", "H", { code: "schema-too-costly", message }]);
});

test("only a guilty record has a problem, and it is not tried again", async () => {
  const { child, say, decode, compute } = open();
  const expected = [{ value: "A" }, { problem: `Decoding the record ${TOO_SLOW}` }, { value: "B" }];
  const first = decode("a", "slow", "b");
  say("ready", "parsed", "value A");
  await compute(TIMEOUT_MS + 10);
  say("ready", "parsed", "value B");
  expect(await first).toEqual(expected);
  const second = decode("a", "slow", "b");
  say("parsed", "value A", "parsed", "value B");
  expect(await second).toEqual(expected);
  expect(child().requests.flat()).not.toContain("slow");
});

test("a request whose answers come together blames no record, and is repeated in a new process", async () => {
  const { say, print, decode, compute } = open();
  void print("earlier");
  say("ready", "parsed", "value E");
  const decoded = decode("a", "slow", "slow too", "b");
  await compute(TIMEOUT_MS + 10);
  say("ready", "parsed", "value A");
  await compute(TIMEOUT_MS + 10);
  say("ready", "parsed");
  await compute(TIMEOUT_MS + 10);
  say("ready", "parsed", "value B");
  const problem = { problem: `Decoding the record ${TOO_SLOW}` };
  expect(await decoded).toEqual([{ value: "A" }, problem, problem, { value: "B" }]);
});

test("a batch ends after three guilty records, or after three time limits", async () => {
  const { children, say, decode, compute } = open();
  const skipped = { problem: expect.stringMatching(/^The record was skipped/) };
  const guilty = decode("1", "2", "3", "4", "5");
  for (let count = 0; count < 3; count++) say("ready", "parsed", "exhausted");
  expect(await guilty).toEqual([...Array(3).fill({ problem: expect.stringMatching(/512 MiB/) }), skipped, skipped]);
  expect(children.length).toBe(3);
  const slow = decode("a", "b", "c", "d", "e");
  say("ready");
  for (let count = 0; count < 4; count++) {
    say("parsed");
    await compute(TIMEOUT_MS - 100);
    say("value V", "paused");
  }
  expect(await slow).toEqual([...Array(4).fill({ value: "V" }), skipped]);
});

test("records and schemas take turns, and so do batches", () => {
  const { child, say, print, decode } = open();
  void [decode("a1", "a2"), decode("b"), decode("c")];
  say("ready");
  void [print("x"), print("y")];
  say("parsed", "value", "paused");
  for (let count = 0; count < 4; count++) say("parsed", "value");
  expect(child().requests.map((request) => request.at(-1))).toEqual(["a2", "x", "b", "y", "c", "a2"]);
});

test("a small schema passes large ones, but not for ever", async () => {
  const { clock, child, say, print } = open();
  void [print("L".repeat(500_000)), print("early")];
  await clock.advance(6_000);
  void print("late");
  say("ready", "parsed", "value", "parsed", "value");
  expect(child().requests.map(([text]) => text![0])).toEqual(["e", "L", "l"]);
});

test("a full line of records leaves room for schemas", async () => {
  const { decoder, say, print, decode } = open();
  for (let count = 0; count < MAX_WAITING_JOBS; count++) void decode("r");
  expect(await decode("r")).toMatchObject(UNAVAILABLE);
  const printed = print("a");
  say("ready", "parsed", "value A");
  expect(await printed).toBe("A");
  decoder.close();
  const other = open();
  void other.decoder.decode(source("s"), Array(4).fill(new Uint8Array(MAX_WAITING_BYTES / 4)));
  expect(await other.decode("r")).toMatchObject(UNAVAILABLE);
});

test("a bug in a format is logged and refuses its job", async () => {
  const { logger, child, say, print } = open();
  const result = print("a");
  say("ready", "bug TypeError: planted");
  expect(await result).toMatchObject({ code: "schema-invalid", message: expect.stringContaining("decoder.bug") });
  expect(logger.events).toMatchObject([{ level: "error", event: "decoder.bug", fields: { stack: "TypeError: planted" } }]);
  expect(child().isKilled).toBe(false);
});

test.each<[string, (child: ScriptedProcess) => void]>([
  ["a huge frame", (child) => child.listener.onOutput(Uint8Array.of(0, 0, 0, 0x7f))],
  ["an empty frame", (child) => child.listener.onOutput(new Uint8Array(4))],
  ["an unknown kind", (child) => child.listener.onOutput(Uint8Array.of(1, 0, 0, 0, 99))],
  ["a value too early", (child) => child.say("value []")],
  ["a pause without progress", (child) => child.say("parsed", "parsed", "paused")],
  ["one schema too many", (child) => child.say("parsed", "parsed", "parsed")],
  ["no JSON", (child) => child.say("parsed", "parsed", "value [")],
  ["no list", (child) => child.say("parsed", "parsed", "value {}")],
  ["a wrong shape", (child) => child.say("parsed", "parsed", 'value [{"rule":1}]')],
  ["a kill from outside", (child) => child.listener.onEnd("SIGKILL")],
])("%s fails one job, and the next gets a new process", async (_name, misbehave) => {
  const { decoder, logger, children, child, say, print } = open();
  const results = [outcome(decoder.compare(source("a"), source("b"), "backward"))];
  say("ready");
  results.push(print("c"));
  misbehave(child());
  say("ready", "parsed", "value C");
  expect(await Promise.all(results)).toMatchObject([UNAVAILABLE, "C"]);
  expect([children.map(({ isKilled }) => isKilled), logger.names()]).toEqual([[true, false], ["decoder.failed"]]);
});

test("an answer that nobody asked for is not taken for the next job's", async () => {
  const { child, say, print } = open();
  const results = [print("a"), print("b")];
  say("ready");
  child().say("parsed", "value A", "parsed", "value forged");
  say("ready", "parsed", "value B");
  expect(await Promise.all(results)).toEqual(["A", "B"]);
});

test("a failed start is tried again after a pause, and missing restrictions are logged once", async () => {
  const { clock, logger, children, system, child, say, print } = open();
  system.canStart = false;
  expect(await print("a")).toMatchObject({ ...UNAVAILABLE, message: "The schema decoder cannot be started (ENOMEM)." });
  system.canStart = true;
  expect([await print("a"), children.length]).toMatchObject([UNAVAILABLE, 0]);
  await clock.advance(RESTART_PAUSE_MS);
  const waiting = [print("a"), print("b")];
  child().listener.onEnd("exit code 1");
  expect([await Promise.all(waiting), children.length]).toMatchObject([[UNAVAILABLE, UNAVAILABLE], 1]);
  for (let count = 0; count < 2; count++) {
    await clock.advance(IDLE_MS);
    void print("a");
    say("ready No filter.", "parsed", "value");
  }
  expect(logger.names()).toEqual(["decoder.failed", "decoder.failed", "decoder.unconfined"]);
});

test("close rejects open and later calls", async () => {
  const { clock, decoder, children, say, print } = open();
  const calls = [print("a"), print("b")];
  say("ready");
  decoder.close();
  expect(await Promise.all([...calls, print("c")])).toMatchObject([UNAVAILABLE, UNAVAILABLE, UNAVAILABLE]);
  expect([children.map(({ isKilled }) => isKilled), clock.timerCount]).toEqual([[true], 0]);
});
