/** Messages that are read and written in steps, compared with the plain codecs. */
import { expect, test } from "bun:test";
import { runSteps, type Steps, sortInSteps } from "../../../src/base/work/steps.ts";
import { DecodeError, EncodeError } from "../../../src/protocol/codec-error.ts";
import { lazyList, RepeatedList } from "../../../src/protocol/lists/lazy-list.ts";
import { MAX_PENDING_ENTRIES, writeInSteps, writeLists } from "../../../src/protocol/lists/write-lists.ts";
import {
  describeLogDirsApi,
  newDescribeLogDirsPartition,
  newDescribeLogDirsResponse,
  newDescribeLogDirsResult,
} from "../../../src/protocol/messages/describe-log-dirs.ts";
import { Reader } from "../../../src/protocol/reader.ts";
import { type DeferredList, Writer } from "../../../src/protocol/writer.ts";
import { ManualClock, settle } from "../support/manual-clock.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { apiDefinitions } from "./fixtures/messages/index.ts";
import { definitionOf, randomMessage } from "./random-message.ts";

const run = <Result>(steps: Steps<Result>) => runSteps(new ManualClock(), "test", steps);

/** Writes the lists in turn at once, deferred, and lazily with promises and elements that are left out. */
class DeferringWriter extends Writer {
  static count = 0;

  override admitsList(): boolean {
    return ++DeferringWriter.count % 3 === 0;
  }

  override deferList(holder: object, entries: object[], write: DeferredList["write"], version: number, isCompact: boolean): void {
    const made = entries.flatMap((entry, at) => (at % 2 === 0 ? [undefined, Promise.resolve(entry)] : [entry, Promise.resolve(undefined)]));
    super.deferList(
      holder,
      DeferringWriter.count % 3 === 1 ? entries : lazyList<object | undefined, object>(made, (entry) => entry),
      write,
      version,
      isCompact,
    );
  }
}

test("every API and version has the same bytes and values in steps, also with a tenant's prefix", async () => {
  const random = new SeededRandom(1);
  for (const api of apiDefinitions) {
    for (let version = api.minVersion; version <= api.maxVersion; version++) {
      for (const kind of ["Request", "Response", "Request", "Response", "Response"] as const) {
        const label = `${api.name}${kind} ${version}`;
        const message = randomMessage(definitionOf(api.name + kind), version, random, { unknownTags: true });
        const plain = new Writer();
        api[`write${kind}`](plain, message, version);
        const bytes = plain.toBytes();
        expect((await run(writeInSteps(new DeferringWriter(), api[`write${kind}`], message, version))).toHex(), label).toBe(bytes.toHex());
        const readInSteps = api[`read${kind}InSteps`];
        if (readInSteps === undefined) continue;
        const open = (limit = bytes.length) => Object.assign(new Reader(bytes, 0, limit), { namePrefix: "shop." });
        expect(await run(readInSteps(open(), version)), label).toEqual(api[`read${kind}`](open(), version));
        expect(() => [...readInSteps(open(bytes.length - 1), version)], label).toThrow(DecodeError);
      }
    }
  }
  expect(DeferringWriter.count).toBeGreaterThan(1000);
});

const partitionsOf = (length: number) => Array.from({ length }, (_, partitionIndex) => newDescribeLogDirsPartition({ partitionIndex }));

function writeTop(topics: unknown, version = 4) {
  const message = newDescribeLogDirsResponse({ results: [newDescribeLogDirsResult({ topics: topics as never })] });
  const writer = new Writer();
  describeLogDirsApi.writeResponse(writer, message, version);
  return { writer, steps: writeLists(writer, message, version) };
}

test.each([1, 4])("long nested lists are written into small pieces, with lengths of any size, in version %d", async (version) => {
  const topics = [20_000, 0, 126, 127, 16_382, 16_383, 1].map((length) => ({ name: "t", partitions: partitionsOf(length) }));
  const lazy = lazyList(topics, (topic) => topic);
  const { pieces } = await run(writeTop(lazy, version).steps);
  expect(Buffer.concat(pieces).equals(writeTop(topics, version).writer.toBytes())).toBe(true);
  expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(70_000);
});

test("a repeated list has the bytes of its entries each time", () => {
  const write = (partitions: unknown) => writeTop(["a", "bb", "c"].map((name) => ({ name, partitions }))).writer.toBytes();
  expect(write(new RepeatedList(partitionsOf(3)))).toEqual(write(partitionsOf(3)));
});

test("a message whose lazy list is missing cannot be finished", () => {
  expect(() => writeTop(lazyList([], () => undefined)).writer.toBytes()).toThrow(EncodeError);
});

test("a limited number of entries wait side by side, and a failure among them fails the message", async () => {
  const waits: PromiseWithResolvers<undefined>[] = [];
  const written = run(writeTop(lazyList(Array(1000).keys(), () => waits[waits.push(Promise.withResolvers()) - 1]!.promise)).steps);
  for (let round = 0; round < 200; round++) await settle();
  expect(waits).toHaveLength(MAX_PENDING_ENTRIES);
  waits[2]!.reject(new Error("third"));
  waits[1]!.reject(new Error("second"));
  waits[0]!.resolve(undefined);
  await expect(written).rejects.toThrow("second");
});

test("names are sorted in steps as they are at once", async () => {
  const names = Array.from({ length: 1001 }, (_, index) => `n${(index * 7919) % 600}`);
  expect(await run(sortInSteps(names))).toEqual(names.toSorted());
});
