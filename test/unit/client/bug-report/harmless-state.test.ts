import { expect, test } from "bun:test";
import { showApplication, showBroker, showFinding } from "../../../../src/client/bug-report/harmless-state.ts";
import type { ApplicationFields } from "../../../../src/protocol/clients/clients-report.ts";
import { SERVING_BROKER } from "../../support/reports.ts";

const show = (code: string, message: string) => showFinding({ severity: "error", code, message, remedy: "hunter2", broker: null }).message;

test("a finding keeps its whole message only if its code is listed", () => {
  expect(show("group-stuck", 'Group "billing" is stuck.')).toBe('Group "billing" is stuck.');
  expect(show("table-stopped", "The table of orders has stopped: hunter2.")).toBe("The table of orders has stopped …");
  expect(show("broker-unready", "Broker 1 is not ready: the store is away: HTTP 503 hunter2.")).toBe(
    "Broker 1 is not ready: the store is away … (HTTP 503)",
  );
});

test("a broker's places have no credentials, and a field of a later release is dropped", () => {
  const place = "s3://data?endpoint=https://user:hunter2@store";
  const sides = [{ kind: "bucket", number: 1, place, isClusterBucket: false }] as const;
  const broker = { ...SERVING_BROKER, wal: place, sides, later: "hunter2" };
  expect(JSON.stringify(showBroker({ ...broker, degraded: `it fails: ${place}` }))).not.toContain("hunter2");
});

test("the reason of a client's error stays only if the error is listed", () => {
  const errors = ["MESSAGE_TOO_LARGE", "INVALID_RECORD"].map((error) => ({ error, reason: "why", remedy: "hunter2" }));
  const shown = showApplication({ errors, hints: [], topics: [] } as unknown as ApplicationFields);
  expect(shown.errors).toMatchObject([{ reason: "why" }, { reason: null }]);
  expect(JSON.stringify(shown)).not.toContain("hunter2");
});
