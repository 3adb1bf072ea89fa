/** The spellings of `wal` with a remote side, which are promises. */
import { expect, test } from "bun:test";
import { loadConfig } from "../../../src/config/load-config.ts";
import { shareAmongBrokers } from "../../../src/config/several-brokers.ts";

const MACHINE = { cores: 16, memoryLimitBytes: 12 * 1024 ** 3 };
const load = (...overrides: string[]) => loadConfig({ environment: {}, overrides, inMemory: false, ...MACHINE, hostName: "h" }).config;
const configsOf = (...overrides: string[]) =>
  shareAmongBrokers(load(...overrides), MACHINE).map((share) => load(...overrides, ...share.overrides));

const DEVICE = { kind: "block", path: "/dev/nvme1n1" };
const PEER = { kind: "peer" };
const OWN_BUCKET = { kind: "bucket", store: "" };
const EXPRESS = "s3://wal--use1-az4--x-s3/a,b?region=us-east-1&endpoint=http://127.0.0.1:9000&pathStyle=true";

test.each([
  ["s3:", { kind: "memory" }, OWN_BUCKET],
  [EXPRESS, { kind: "memory" }, { kind: "bucket", store: EXPRESS }],
  ["mirror:block:/dev/nvme1n1,peer:", DEVICE, PEER],
  [" mirror:block:/dev/nvme1n1, peer: ", DEVICE, PEER],
  ["mirror:block:/dev/nvme1n1,s3:", DEVICE, OWN_BUCKET],
  [`mirror:block:/dev/nvme1n1,${EXPRESS}`, DEVICE, { kind: "bucket", store: EXPRESS }],
  ["mirror:file:w?size=10GB,peer:", { kind: "file", path: "w", sizeBytes: 9_999_998_976 }, PEER],
  ["mirror:file:/data/a,b?size=2GiB,peer:", { kind: "file", path: "/data/a,b", sizeBytes: 2 * 1024 ** 3 }, PEER],
  ["mirror:file:/data/a,s3:b,peer:", { kind: "file", path: "/data/a,s3:b", sizeBytes: 4 * 1024 ** 3 }, PEER],
])("wal=%s", (value, wal, walRemote) => {
  const config = load(`wal=${value}`);
  expect<unknown>([config.wal, config.walRemote, config.get("cluster.brokers")]).toEqual([wal, walRemote, "many"]);
});

test.each([
  ["peer:", "mirror:DEVICE,peer:"],
  ["mirror:block:/dev/a", "mirror:LOCAL,REMOTE"],
  ["mirror:block:/dev/a,peer", "mirror:LOCAL,REMOTE"],
  ["mirror:block:/dev/a,block:/dev/b", "mirror:LOCAL,REMOTE"],
  ["mirror:memory:,peer:", "mirror:LOCAL,REMOTE"],
  ["mirror:s3:,peer:", "mirror:LOCAL,REMOTE"],
  ["mirror:block:/dev/a,peer:,s3:", "one remote replica"],
  ["mirror:block:/dev/a,peer:host", "nothing after the colon"],
  ["mirror:block:dev/a,peer:", "absolute path"],
  ["mirror:block:/dev/a,s3://bucket?regoin=x", "regoin is not an option"],
  ["s3://key:secret@bucket", "without credentials"],
])("wal=%s is refused", (value, remedy) => {
  expect(() => load(`wal=${value}`)).toThrow(expect.objectContaining({ exitCode: 2, remedy: expect.stringContaining(remedy) }));
});

test("cluster.brokers=one is refused with a remote side, and stays the default without one", () => {
  expect(() => load("wal=s3:", "cluster.brokers=one")).toThrow("cluster.brokers=one");
  expect(load().get("cluster.brokers")).toBe("one");
});

test("brokers=N gives each broker its own device and the same remote side", () => {
  const walsOf = (wal: string) => configsOf("brokers=2", `wal=${wal}`).map((config) => config.get("wal"));
  expect(walsOf("s3:")).toEqual(["s3:", "s3:"]);
  expect(walsOf("mirror:block:/dev/a,/dev/b,peer:")).toEqual(["mirror:block:/dev/a,peer:", "mirror:block:/dev/b,peer:"]);
  expect(walsOf(`mirror:file:w?size=16MiB,${EXPRESS}`)).toEqual(["w", "w-2"].map((path) => `mirror:file:${path}?size=16777216,${EXPRESS}`));
});

test("with a remote side, the brokers of one command choose their node ids unless one is set", () => {
  expect(configsOf("brokers=2", "wal=s3:").map((config) => config.isSet("node.id"))).toEqual([false, false]);
  expect(configsOf("brokers=2", "wal=s3:", "node.id=4").map((config) => config.nodeId)).toEqual([4, 5]);
});
