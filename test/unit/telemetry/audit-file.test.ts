/** The audit log in a file of its own. */
import { expect, test } from "bun:test";
import { mkdirSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { openAuditFile } from "../../../src/telemetry/audit-file.ts";
import { StructuredLogger } from "../../../src/telemetry/logger.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { ManualClock } from "../support/manual-clock.ts";

test("lines follow the file's name, and go to the ordinary log while it cannot be written", () => {
  using folder = new TemporaryFolder("audit");
  const path = join(folder.path, "audit.log");
  const elsewhere: string[] = [];
  const write = openAuditFile({
    path,
    writeElsewhere: (line) => elsewhere.push(line),
    onFailure: () => elsewhere.push("failed"),
  });
  expect(statSync(path).mode & 0o007).toBe(0);
  write("one\n");
  renameSync(path, `${path}.1`);
  write("two\n");
  rmSync(path);
  mkdirSync(path);
  write("three\n");
  write("four\n");
  expect([readFileSync(`${path}.1`, "utf8"), elsewhere]).toEqual(["one\n", ["three\n", "failed", "four\n"]]);
  rmSync(path, { recursive: true });
  write("five\n");
  expect(readFileSync(path, "utf8")).toBe("five\n");
  expect(() => openAuditFile({ path: join(path, "x"), writeElsewhere: () => {}, onFailure: () => {} })).toThrow("audit.log=");
});

test("events of the audit log go there whatever the level, and repeated refusals are counted", async () => {
  const clock = new ManualClock();
  const [ordinary, audit] = [[], []] as string[][] as [string[], string[]];
  const logger = new StructuredLogger({
    clock,
    level: "warn",
    format: "text",
    write: (line) => ordinary.push(line),
    writeAudit: (line) => audit.push(line),
  });
  const refuse = (principal: string, resourceName: string) =>
    logger.info("acl.refused", "refused", { principal, operation: "READ", resourceType: "TOPIC", resourceName });
  for (let count = 0; count < 500; count++) refuse("User:bob", "orders");
  refuse("User:alice", "orders");
  refuse("User:bob", "two\nlines");
  logger.info("broker.started", "not for the audit");
  logger.warn("certificate.expires", "ordinary");
  expect([ordinary.length, audit.length]).toEqual([1, 3]);
  expect(audit[2]).toMatch(/^[^\n]*resourceName="two\\nlines"\n$/);
  for (let name = 0; name < 5000; name++) refuse("User:bob", `t${name}`);
  expect(audit.length).toBeLessThanOrEqual(1001);
  await clock.advance(3_600_000);
  expect(audit.filter((line) => line.includes("log.repeated")).map((line) => /times=(\d+)/.exec(line)?.[1])).toEqual(["499", "4002"]);
  expect(ordinary).toHaveLength(1);
});
