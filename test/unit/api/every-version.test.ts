// Slow: `npm test` leaves this file to CI.
import { describe, expect, test } from "bun:test";
import { REQUESTS, UNKNOWN_ID } from "../../support/every-request.ts";
import { ApiHarness } from "../support/api-harness.ts";

describe("every key and version that is served", () => {
  const { handlers } = new ApiHarness();
  test("has a request here", () => {
    expect([...handlers.keys()].sort((a, b) => a - b)).toEqual([...REQUESTS.keys()].sort((a, b) => a - b));
  });
  for (const [key, handler] of handlers) {
    for (let version = handler.minVersion; version <= handler.maxVersion; version++) {
      test(`${handler.api.name} v${version} can be coded, for what exists and what does not`, async () => {
        const api = new ApiHarness();
        const make = REQUESTS.get(key);
        const topic = api.metadata.addTopic("known", 2);
        for (const [name, id] of [
          ["known", topic.topicId],
          ["unknown", UNKNOWN_ID],
        ] as const) {
          expect(await api.callOverWire(handler.api, version, make?.(version, name, id))).toBeObject();
        }
      });
    }
  }
});
