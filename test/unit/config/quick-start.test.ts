/** The defaults of the quick start: the listeners of `weir local` in the container, and the size of the WAL. */
import { expect, test } from "bun:test";
import type { ListenerConfig } from "../../../src/config/config.ts";
import { deriveSizeLimits } from "../../../src/config/limits.ts";
import { readConsoleAccess } from "../../../src/config/security/console-access.ts";
import { getWalKind } from "../../../src/config/wal-kinds.ts";
import { load, type Setup, warningsOf } from "./config-rig.ts";

const MEBIBYTE = 1024 ** 2;
const MAP = { KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT" };
const TWO = "PLAINTEXT://kafka:29092,HOST://localhost:9092";

const show = (listeners: readonly ListenerConfig[]): string => listeners.map(({ name, host, port }) => `${name}://${host}:${port}`).join();

test.each<[Setup, string, string]>([
  [{}, "PLAINTEXT://:9092", "PLAINTEXT://127.0.0.1:9092"],
  [{ environment: { KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://127.0.0.1:19092" } }, "PLAINTEXT://:9092", "PLAINTEXT://127.0.0.1:19092"],
  [{ environment: { ...MAP, KAFKA_ADVERTISED_LISTENERS: TWO } }, "PLAINTEXT://:29092,HOST://:9092", TWO],
  [{ environment: { ...MAP, KAFKA_CFG_ADVERTISED_LISTENERS: TWO } }, "PLAINTEXT://:29092,HOST://:9092", TWO],
  [{ environment: MAP, overrides: [`advertised.listeners=${TWO}`] }, "PLAINTEXT://:29092,HOST://:9092", TWO],
  [{ environment: { ...MAP, WEIR_ADVERTISED_LISTENERS: "HOST://[::1]:7" } }, "HOST://:7", "HOST://::1:7"],
  [
    { environment: { ...MAP, KAFKA_ADVERTISED_LISTENERS: TWO, KAFKA_LISTENERS: "PLAINTEXT://:1,HOST://:2" } },
    "PLAINTEXT://:1,HOST://:2",
    TWO,
  ],
  [{ environment: { ...MAP, KAFKA_LISTENERS: "HOST://:2" } }, "HOST://:2", "HOST://here:2"],
  [{ lines: ["listeners=PLAINTEXT://127.0.0.1:1"] }, "PLAINTEXT://:9092", "PLAINTEXT://127.0.0.1:9092"],
])("in the container, local with %j opens %s and advertises %s", (setup, opened, advertised) => {
  const { config } = load({ ...setup, isPublished: true });
  expect([show(config.listeners), show(config.advertisedListeners)]).toEqual([opened, advertised]);
});

test("local opens the console, unless a variable says otherwise", () => {
  const { config } = load({ isPublished: true });
  expect([config.httpListener, config.get("console.access")]).toEqual([{ host: "", port: 8080 }, "open"]);
  expect(load({ isPublished: true, environment: { KAFKA_CONSOLE_ACCESS: "login" } }).config.get("console.access")).toBe("login");
});

test("local does not open the console beside a listener that demands a login", () => {
  const environment = { KAFKA_LISTENERS: "SASL_PLAINTEXT://:9092", KAFKA_SASL_ENABLED_MECHANISMS: "SCRAM-SHA-512" };
  const readMode = (more = {}) => readConsoleAccess(load({ isPublished: true, environment: { ...environment, ...more } }).config).mode;
  expect({ unset: readMode(), named: readMode({ WEIR_CONSOLE_ACCESS: "open" }) }).toEqual({ unset: "login", named: "open" });
});

test("the image's own variable causes no warning", () => {
  expect(warningsOf({ environment: { WEIR_STATUS_DIRECTORY: "/dev/shm" } })).toBe("");
});

const loadOnDisk = (overrides: readonly string[]) => load({ overrides, inMemory: false }).config;

test.each([
  [[], 416],
  [["ring.capacity.bytes=512MiB"], 416],
  [["ring.capacity.bytes=512MiB", "socket.request.max.bytes=2000000000"], 684],
  [["ring.capacity.bytes=4GiB", "socket.request.max.bytes=2000000000"], 4096],
])("with %j, the default WAL has %d MiB, and takes the batches that one of 4 GiB takes", (overrides, mebibytes) => {
  const config = loadOnDisk(overrides);
  const sizes = { ringCapacityBytes: config.ringCapacityBytes, maxFrameBytes: config.getNumber("socket.request.max.bytes") };
  // The file's header takes less than a mebibyte.
  const getLargest = (fileBytes: number) => deriveSizeLimits({ ...sizes, walCapacityBytes: fileBytes - MEBIBYTE }).largestBatchBytes;
  expect(getWalKind(config.wal).createSizeBytes).toBe(mebibytes * MEBIBYTE);
  expect(getLargest(mebibytes * MEBIBYTE)).toBe(getLargest(4096 * MEBIBYTE));
});

test.each(["object.store=s3://bucket/weir?region=us-east-1", "wal=file:wal"])("with %s, the WAL has 4 GiB", (override) => {
  expect(getWalKind(loadOnDisk([override]).wal).createSizeBytes).toBe(4096 * MEBIBYTE);
});
