/** What a broker reports about an application, with only the fields that a test names. */
import type { Finding } from "../../../src/client/admin/findings/finding.ts";
import type { ApplicationFields, ClientErrorFields } from "../../../src/protocol/clients/clients-report.ts";
import type { ClientTopic } from "../../../src/protocol/report-schemas.ts";

export function makeApplication(fields: Partial<ApplicationFields> = {}): ApplicationFields {
  return {
    principal: "User:alice",
    clientId: "checkout",
    software: [],
    addresses: ["10.0.0.1"],
    listeners: [],
    zones: [],
    connections: 1,
    firstMs: 0,
    lastMs: 0,
    rates: { producedBytes: 0, fetchedBytes: 0, requests: 0 },
    throttledShare: 0,
    topics: [],
    errors: [],
    hints: [],
    groups: [],
    transactionalIds: [],
    ...fields,
  };
}

export function makeClientError(fields: Partial<ClientErrorFields> = {}): ClientErrorFields {
  return {
    api: "Produce",
    error: "MESSAGE_TOO_LARGE",
    topic: null,
    group: null,
    transactionalId: null,
    reason: "a batch is too large",
    remedy: null,
    isRoutine: false,
    count: 1,
    firstMs: 0,
    lastMs: 0,
    ...fields,
  };
}

export function makeClientTopic(name: string, fields: Partial<ClientTopic> = {}): ClientTopic {
  return { name, producedBytes: 100, fetchedBytes: null, lastMs: 0, ...fields };
}

export function makeFinding(fields: Partial<Finding> = {}): Finding {
  const texts = { message: "The group has rebalanced 4 times.", remedy: "Poll more often." };
  return { severity: "warning", code: "group-rebalancing", ...texts, broker: null, applications: [], ...fields };
}
