/** The real clock, generator and codecs keep what their interfaces promise. */

import { describe, expect, test } from "bun:test";
import type { BlockJobs } from "../../../../src/base/jobs.ts";
import { SystemClock, shortenToBeat } from "../../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../../src/base/system/system-random.ts";
import { loadAddon } from "../../../../src/native/load-addon.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

describe("SystemClock", () => {
  const clock = new SystemClock();

  test("a routine pause of whole beats ends on a beat, at most one beat early, and never on the beat that began it", () => {
    for (const pauseMs of [250, 1000, 60_000])
      for (let wallMs = 5000; wallMs < 5500; wallMs++) {
        const shortMs = shortenToBeat(pauseMs, wallMs);
        expect((wallMs + shortMs) % 250).toBe(0);
        expect(shortMs).toBeWithin(pauseMs - 247, pauseMs + 3);
      }
    expect([0, 50, 1001].map((pauseMs) => shortenToBeat(pauseMs, 5100))).toEqual([0, 50, 1001]);
  });

  test("schedules, cancels, defers and sleeps", async () => {
    const log: string[] = [];
    const cancelled = clock.schedule(0, () => log.push("cancelled"));
    cancelled.cancel();
    clock.defer(() => log.push("deferred"));
    log.push("now");
    // A timer does not keep the process alive, an awaited test does.
    await clock.sleep(1);
    expect(log).toEqual(["now", "deferred"]);
    expect(Number.isInteger(clock.wallMs())).toBe(true);
    expect(clock.monotonicMs()).toBeGreaterThan(0);
  });

  test("a sleep ends with the reason of its signal", async () => {
    const abort = new AbortController();
    const sleeping = clock.sleep(1_000_000, abort.signal);
    abort.abort(new Error("enough"));
    await expect(sleeping).rejects.toThrow("enough");
    await expect(clock.sleep(0, AbortSignal.abort(new Error("before")))).rejects.toThrow("before");
  });

  test("a deadline that has passed fires without a warning of the runtime", async () => {
    const warnings: string[] = [];
    const note = ({ name }: Error): number => warnings.push(name);
    process.on("warning", note);
    await clock.sleep(-6.5);
    process.off("warning", note);
    expect(warnings).toEqual([]);
  });

  test("a wait longer than the runtime's timers does not fire at once", async () => {
    let fired = false;
    const timer = clock.schedule(2 ** 40, () => {
      fired = true;
    });
    await clock.sleep(5);
    expect(fired).toBe(false);
    timer.cancel();
  });
});

describe("SystemRandom", () => {
  test("stays in its ranges", () => {
    const random = new SystemRandom();
    for (let round = 0; round < 1000; round++) {
      expect(random.nextInt(3)).toBeLessThan(3);
      const float = random.nextFloat();
      expect(float >= 0 && float < 1).toBe(true);
    }
    expect(() => random.nextInt(0)).toThrow();
  });
});

describe("the addon's jobs", () => {
  const jobs: BlockJobs = loadAddon();
  const bytes = Buffer.from("some words that repeat, some words that repeat. ".repeat(1000));

  async function compress(): Promise<Uint8Array> {
    const memory = new Uint8Array(bytes);
    const span = Uint32Array.of(0, bytes.length);
    await jobs.zstdCompressBlocks(memory, span, 1, 1);
    return memory.subarray(0, span[1]);
  }

  test("jobs side by side compress their own blocks of one memory, and leave the rest alone", async () => {
    const noise = new SystemRandom().fillBytes(new Uint8Array(1_000));
    const part = Buffer.concat([noise, bytes, noise]);
    const memory = Buffer.concat(new Array<Buffer>(9).fill(part));
    const run = async (_: unknown, at: number): Promise<void> => {
      const own = memory.subarray(at * part.length, (at + 1) * part.length);
      const spans = Uint32Array.of(0, noise.length, noise.length, bytes.length);
      expect(await jobs.zstdCompressBlocks(own, spans, 1, 0.95)).toBeGreaterThanOrEqual(0);
      const end = noise.length + spans[3]!;
      expect(spans[1]).toBe(noise.length);
      expect(Bun.zstdDecompressSync(own.subarray(noise.length, end)).equals(bytes)).toBe(true);
      expect([own.subarray(0, noise.length).equals(noise), own.subarray(end).equals(part.subarray(end))]).toEqual([true, true]);
    };
    await Promise.all(Array.from({ length: 9 }, run));
  });

  test("a block outside its memory is refused", async () => {
    await expect(jobs.zstdCompressBlocks(new Uint8Array(10), Uint32Array.of(5, 6), 1, 1)).rejects.toThrow("outside its memory");
  });

  test("zstd there and back", async () => {
    const frame = await compress();
    expect(frame.length).toBeLessThan(bytes.length / 10);
    const content = new Uint8Array(bytes.length + 2).fill(7);
    expect(await jobs.unpackBlock(frame, true, content)).toEqual({ crc: tableCrc32c(frame, 0, frame.length), rawBytes: bytes.length });
    expect(Buffer.from(content.buffer, 0, bytes.length).equals(bytes)).toBe(true);
    expect([...content.subarray(bytes.length)]).toEqual([7, 7]);
  });

  test("a view is written within its bounds", async () => {
    const memory = new Uint8Array(bytes.length + 20).fill(7);
    await jobs.unpackBlock(await compress(), true, memory.subarray(10, 10 + bytes.length));
    expect(Buffer.from(memory.buffer, 10, bytes.length).equals(bytes)).toBe(true);
    expect([memory[9], memory[10 + bytes.length]]).toEqual([7, 7]);
  });

  test("what would be larger than its memory is refused", async () => {
    const frame = await compress();
    expect((await jobs.unpackBlock(frame, true, new Uint8Array(bytes.length - 1))).failure).toContain("too small");
  });

  test("damage is refused", async () => {
    const frame = Buffer.from(await compress());
    const content = new Uint8Array(bytes.length);
    expect((await jobs.unpackBlock(frame.subarray(0, frame.length - 4), true, content)).failure).toBeString();
    expect((await jobs.unpackBlock(Buffer.from("not zstd at all"), true, content)).failure).toBeString();
  });

  test.each([100, 100_000])("a block of %d bytes without compression is copied and summed", async (length) => {
    const stored = new SystemRandom().fillBytes(new Uint8Array(length));
    const target = new Uint8Array(length);
    expect(await jobs.unpackBlock(stored, false, target)).toEqual({ crc: tableCrc32c(stored, 0, length), rawBytes: length });
    expect(Buffer.compare(target, stored)).toBe(0);
  });

  test("spans are copied between views, and one outside its memory is refused", async () => {
    const [source, target] = [Buffer.from("--123456789").subarray(1), Buffer.from("............").subarray(2)];
    const spans = Uint32Array.of(1, 0, 9, 0, 0, 9, 1, 0);
    await jobs.copySpans(source, target, spans, true);
    expect([target.toString(), spans[3]]).toEqual(["123456789-", 0xe306_9283]);
    await expect(jobs.copySpans(source, target, Uint32Array.of(5, 0, 6, 0), false)).rejects.toThrow("outside its memory");
  });
});
