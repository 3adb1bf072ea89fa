// Watches: src/server/client-watch.ts src/server/lasting-effects.ts src/server/left-connections.ts src/security/tenants/tenant-limiter.ts test/chaos/timed-out-producers.ts
/** `bun test/chaos/timed-out-producers.ts`, for half as long. */
import { expect } from "bun:test";
import { meetTimeouts, TROUBLES } from "../../chaos/timed-out-producers.ts";
import { whyNoKafkaPeer, whyNoPythonClient } from "../../support/installed-tools.ts";
import { testIf } from "../../support/tools.ts";

/** librdkafka's requests have up to 1 MB. */
const REQUEST_RECORDS = 500;

const whyNot = whyNoPythonClient("confluent-kafka") ?? whyNoKafkaPeer();

testIf(whyNot === undefined, whyNot ?? "")(
  "producers that time out lose nothing, and have at most two requests stored twice, as on Kafka",
  async () => {
    const outcomes = await Promise.all(TROUBLES.map(async (trouble) => ({ trouble, figures: await meetTimeouts(trouble, "weir", 32) })));
    const wrong = outcomes.filter(({ figures }) => figures.some(({ lost, duplicates }) => lost > 0 || duplicates > 2 * REQUEST_RECORDS));
    expect(wrong).toEqual([]);
  },
  600_000,
);
