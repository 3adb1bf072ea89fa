/** What brokers say of each other's keys for delegation tokens. */
import { describe, expect, test } from "bun:test";
import { compareTokenKeys } from "../../../src/cluster/token-keys.ts";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { DEADLINE_MS, makeTokenParts } from "../support/token-parts.ts";

describe("at its start a broker says", () => {
  const addBroker = (metadata: FakeMetadata, nodeId: number) => {
    metadata.brokers = [...metadata.brokers, { ...metadata.brokers[0]!, nodeId }];
  };
  /** Names of the log lines, and the other brokers in them. */
  const compare = async (metadata: FakeMetadata, nodeId: number, secretKey: string, sleep = async () => {}) => {
    const { tokens, logger } = makeTokenParts(secretKey, metadata);
    await compareTokenKeys({ metadata, tokens, nodeId, clock: { sleep }, logger, deadlineMs: DEADLINE_MS });
    return logger.events.map(({ event, fields }) => [event, fields.brokers]);
  };

  test("that others have another key, or none, until all have the same", async () => {
    const metadata = new FakeMetadata();
    for (const nodeId of [2, 3]) addBroker(metadata, nodeId);
    expect(await compare(metadata, 1, "")).toEqual([]);
    expect(await compare(metadata, 1, "old")).toEqual([["token.key-differs", "2,3"]]);
    expect(await compare(metadata, 2, "old")).toEqual([["token.key-differs", "3"]]);
    expect(await compare(metadata, 3, "old")).toEqual([]);
    expect(await compare(metadata, 2, "new")).toEqual([["token.key-differs", "1,3"]]);
    expect(await compare(metadata, 2, "")).toEqual([["token.key-differs", "1,3"]]);
    expect(await compare(metadata, 2, "old")).toEqual([]);
  });

  test("nothing of a broker that starts at the same time with the same key", async () => {
    const metadata = new FakeMetadata();
    addBroker(metadata, 2);
    const meanwhile = async () => expect(await compare(metadata, 2, "key")).toEqual([]);
    expect(await compare(metadata, 1, "key", meanwhile)).toEqual([]);
  });

  test("that a new key makes the tokens of the old one useless", async () => {
    const { metadata, tokens, makeToken } = makeTokenParts("old");
    expect(await compare(metadata, 1, "old")).toEqual([]);
    expect(await compare(metadata, 1, "new")).toEqual([]);
    await tokens.change(["one"], makeToken(1), DEADLINE_MS);
    expect(await compare(metadata, 1, "new")).toEqual([]);
    expect(await compare(metadata, 1, "old")).toEqual([["token.key-changed", undefined]]);
  });

  test("nothing that helps to find the key", async () => {
    const { metadata } = makeTokenParts();
    await compare(metadata, 1, "key");
    const [mark = ""] = metadata.image.getConfigs(OwnResourceType.BROKER_NOTE, "1").values();
    expect(mark).toMatch(/^[0-9a-f]{4}$/);
  });
});
