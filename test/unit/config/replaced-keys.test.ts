import { expect, test } from "bun:test";
import { load } from "./config-rig.ts";

const warningsOf = (...lines: string[]) => load({ lines, inMemory: false }).warnings;

test.each([
  ["aws:kms", "AWS managed key aws/s3"],
  ["aws:kms:dsse", "AWS managed key aws/s3"],
  ["AES256", "overrides a bucket's default key"],
])("sse=%s without a key gets a warning for each setting that has it", (sse, text) => {
  const url = (bucket: string): string => `s3://${bucket}/w?region=r&sse=${sse}`;
  const warning = { message: expect.stringContaining(text), remedy: expect.stringContaining("sseKmsKeyId=KEY-ARN") };
  expect(warningsOf(`object.store=${url("data")}`, "wal=s3:")).toEqual([{ ...warning, names: ["object.store"] }]);
  const others = [`wal=${url("wals")}`, `zone.buckets=a=${url("one")},b=${url("two")}`, `table.store=${url("lake")}`];
  expect(warningsOf("object.store=s3://data/w?region=r", ...others)).toEqual([
    { ...warning, names: ["wal", "zone.buckets", "table.store"] },
  ]);
});

test.each(["", "&acl=private", "&sse=aws:kms&sseKmsKeyId=alias/own"])("a URL with the options %j gets no warning", (options) => {
  expect(warningsOf(`object.store=s3://data/w?region=r${options}`, "wal=s3:")).toEqual([]);
});
