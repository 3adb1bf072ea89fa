/** A read does not wait long for the schema registry or the decoder. */
import { expect, test } from "bun:test";
import { RecordDecoding } from "../../../../src/console/api/records/decode-records.ts";
import { makeRequestMemory } from "../../support/http-memory.ts";
import { ManualClock, settle } from "../../support/manual-clock.ts";

const never = () => new Promise<never>(() => {});
const answer = async () => ({ status: 200, body: Buffer.from(JSON.stringify({ schema: '"int"' })) });

test.each([
  ["registry", never, 2000, "did not respond within 2000 ms"],
  ["decoder", answer, 5000, "more than 5000 ms"],
] as const)("with a silent %s, a record says why it was not decoded", async (_what, ask, waitMs, reason) => {
  const clock = new ManualClock();
  const services = { clock, registry: { ask }, getSchemaDecoder: () => ({ decode: never }) };
  const user = { principal: "User:a", remoteAddress: "127.0.0.1:1", memory: makeRequestMemory(clock) };
  const record = { key: Buffer.from("plain"), value: Uint8Array.of(0, 0, 0, 0, 7, 2), headers: [] };
  const decoded = new RecordDecoding({ services, user } as never, "orders").decode([record]);
  await settle();
  await clock.advance(waitMs);
  const [parts] = await decoded;
  expect(parts?.key).toEqual({ kind: "plain" });
  expect(parts?.value).toMatchObject({ kind: "problem", id: 7, outage: { retryable: true }, problem: expect.stringContaining(reason) });
});
