import { expect, test } from "bun:test";
import type { ClientConnection } from "../../../src/client/client-connection.ts";
import { refuseOldBroker } from "../../../src/client/oldest-broker.ts";
import { FORMAT_CALL } from "../../../src/protocol/broker-report.ts";
import { ManualClock } from "../support/manual-clock.ts";

/** Without `maxVersion`, the server does not know the call. */
function check(maxVersion?: number): Promise<void> {
  const unknownTaggedFields = maxVersion ? FORMAT_CALL.answer.write({ name: "weir.format", level: 1, minVersion: 1, maxVersion }) : [];
  const request = async () => ({ errorCode: 0, unknownTaggedFields });
  const connection = { place: { host: "broker", port: 9092 }, clock: new ManualClock(), serves: () => true, request };
  return refuseOldBroker(connection as unknown as ClientConnection);
}

test("a command refuses a broker before 0.7.0, and accepts later ones and Apache Kafka", async () => {
  await expect(check(18)).rejects.toMatchObject({ code: "broker-too-old", message: "broker:9092 runs a release of Weir before 0.7.0" });
  for (const maxVersion of [19, 20, undefined]) expect(await check(maxVersion)).toBeUndefined();
});
