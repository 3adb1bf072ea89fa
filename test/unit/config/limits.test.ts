/** The largest batch, and what is said when somebody asks for more. */
import { describe, expect, test } from "bun:test";
import {
  deriveMemoryDefaults,
  deriveMemoryWalBytes,
  deriveSizeLimits,
  deriveTakeoverBuffers,
  deriveWalBatchLimit,
} from "../../../src/config/limits.ts";
import { findBatchSizeWarning } from "../../../src/config/topics/batch-limit.ts";

const MEBIBYTE = 1024 ** 2;
const GIBIBYTE = 1024 ** 3;
const KAFKA_FRAME_BYTES = 104_857_600;
const DEFAULT_WAL_BYTES = 4 * GIBIBYTE - 16 * 4096;

function limitsOf(memoryBytes: number, walCapacityBytes = DEFAULT_WAL_BYTES) {
  const ringCapacityBytes = deriveMemoryDefaults(memoryBytes)["ring.capacity.bytes"] ?? 0;
  return deriveSizeLimits({ ringCapacityBytes, walCapacityBytes, maxFrameBytes: KAFKA_FRAME_BYTES });
}

describe("the largest batch", () => {
  test.each([
    [256 * MEBIBYTE, 10],
    [512 * MEBIBYTE, 21],
    [0.95 * GIBIBYTE, 65],
    [GIBIBYTE, 65],
    [2 * GIBIBYTE, 85],
    [3 * GIBIBYTE, 100],
    [24 * GIBIBYTE, 100],
  ])("of a machine with %d bytes has %d MiB by default", (memoryBytes, expected) => {
    const { largestBatchBytes } = limitsOf(memoryBytes);
    expect(Math.floor(largestBatchBytes / MEBIBYTE)).toBe(expected);
  });

  test("fits a WAL in memory as it fits the ring", () => {
    for (const memoryBytes of [GIBIBYTE, 2 * GIBIBYTE, 24 * GIBIBYTE]) {
      const ringBytes = deriveMemoryDefaults(memoryBytes)["ring.capacity.bytes"] ?? 0;
      const walCapacityBytes = deriveMemoryWalBytes(ringBytes) - 16 * 4096;
      expect(limitsOf(memoryBytes, walCapacityBytes)).toEqual(limitsOf(memoryBytes));
    }
  });

  test("is a quarter of a small WAL", () => {
    expect(limitsOf(24 * GIBIBYTE, 64 * MEBIBYTE)).toEqual({
      largestBatchBytes: 16 * MEBIBYTE - 4096,
      largestCommitBytes: 16 * MEBIBYTE,
      boundBy: "wal",
    });
  });

  test("is known before the WAL is", () => {
    expect(deriveSizeLimits({ ringCapacityBytes: 512 * MEBIBYTE, maxFrameBytes: KAFKA_FRAME_BYTES }).boundBy).toBe(
      "socket.request.max.bytes",
    );
  });
});

test("a larger value gets a warning with the limit", () => {
  const limits = limitsOf(24 * GIBIBYTE);
  expect(findBatchSizeWarning(limits, "max.message.bytes", "104857600")).toBeUndefined();
  expect(findBatchSizeWarning(limits, "max.message.bytes", undefined)).toBeUndefined();
  expect(findBatchSizeWarning(limits, "retention.ms", "999999999999")).toBeUndefined();
  expect(findBatchSizeWarning(limits, "message.max.bytes", "104857601")).toBe(
    "message.max.bytes=104857601 is above 104857600, the largest record batch that this broker can store (socket.request.max.bytes)",
  );
});

test.each([0.5, 1, 2, 4, 16])("a broker with %f GiB and its takeover fit that memory, each with a full WAL", (gibibytes) => {
  const limitBytes = gibibytes * GIBIBYTE;
  const defaults = deriveMemoryDefaults(limitBytes);
  const broker = {
    ringCapacityBytes: defaults["ring.capacity.bytes"]!,
    blockCacheBytes: defaults["block.cache.bytes"]!,
    catchUpMemoryBytes: defaults["catch.up.memory.bytes"]!,
    uploadSizeBytes: defaults["upload.size.bytes"]!,
  };
  const takeover = deriveTakeoverBuffers(limitBytes, broker);
  const batchCount = deriveWalBatchLimit(limitBytes, false);
  const runtimeBytes = 70 * MEBIBYTE;
  const brokerBytes = runtimeBytes + broker.ringCapacityBytes + 8 * broker.uploadSizeBytes + 50 * batchCount;
  const takeoverBytes = runtimeBytes + takeover.ringCapacityBytes + takeover.uploadMemoryBytes! + 120 * batchCount;
  expect(brokerBytes + takeoverBytes).toBeLessThan(limitBytes);
});

test("a takeover has no larger buffer than the operator has given its broker", () => {
  const broker = { ringCapacityBytes: 8 * MEBIBYTE, blockCacheBytes: MEBIBYTE, catchUpMemoryBytes: MEBIBYTE, uploadSizeBytes: 1_000 };
  expect(deriveTakeoverBuffers(4 * GIBIBYTE, broker)).toMatchObject(broker);
});
