import { expect, test } from "bun:test";
import { addApplications, isTool } from "../../../../../src/client/admin/clients/add-applications.ts";
import type { ApplicationFields } from "../../../../../src/protocol/clients/clients-report.ts";
import { makeApplication, makeClientError, makeClientTopic } from "../../../support/applications.ts";

test("the reports of two brokers about one application are added up, and the later reason stays", () => {
  const atBroker = (lastMs: number, fields: Partial<ApplicationFields>) =>
    makeApplication({
      firstMs: lastMs - 1,
      lastMs,
      software: ["librdkafka 2.3.0"],
      rates: { producedBytes: 100, fetchedBytes: 10, requests: 1 },
      topics: [makeClientTopic("orders", { lastMs })],
      errors: [makeClientError({ topic: "orders", reason: `at ${lastMs}`, count: 2, firstMs: lastMs - 1, lastMs })],
      hints: [{ name: "small-batches", text: `at ${lastMs}` }],
      ...fields,
    });
  const reported = [atBroker(10, { throttledShare: 0.5 }), atBroker(20, { throttledShare: 0.25, addresses: ["10.0.0.2"] })];
  expect(addApplications(reported, 30)).toMatchObject([
    {
      software: ["librdkafka 2.3.0"],
      addresses: ["10.0.0.2", "10.0.0.1"],
      connections: 2,
      firstMs: 9,
      lastMs: 20,
      rates: { producedBytes: 200, fetchedBytes: 20, requests: 2 },
      throttledShare: 0.5,
      topics: [{ name: "orders", producedBytes: 200, fetchedBytes: null, lastMs: 20 }],
      errors: [{ reason: "at 20", count: 4, firstMs: 9, lastMs: 20, isProblem: true }],
      hints: [{ text: "at 20" }],
    },
  ]);
});

test("users and client ids keep applications apart, and addresses only those without a client id", () => {
  const count = (...all: Partial<ApplicationFields>[]) => addApplications(all.map(makeApplication), 0).length;
  expect({
    users: count({}, { principal: "User:bob" }, { principal: null }),
    clientIds: count({ clientId: "" }, { clientId: null }, { clientId: "null" }),
    addresses: count({ clientId: null }, { clientId: null }, { clientId: null, addresses: ["10.0.0.2"] }),
  }).toEqual({ users: 3, clientIds: 3, addresses: 2 });
});

test("problems come first and hints second, and an error that is routine or older than an hour is no problem", () => {
  const nowMs = 3_600_001;
  const reported = [
    makeApplication({ clientId: "a-old", errors: [makeClientError({ lastMs: 0 })] }),
    makeApplication({ clientId: "b-routine", errors: [makeClientError({ lastMs: nowMs, isRoutine: true })] }),
    makeApplication({ clientId: "c-hint", hints: [{ name: "small-batches", text: "" }] }),
    makeApplication({ clientId: "d-failing", errors: [makeClientError({ lastMs: 1 })] }),
  ];
  expect(addApplications(reported, nowMs).map(({ clientId }) => clientId)).toEqual(["d-failing", "c-hint", "a-old", "b-routine"]);
});

test("Weir's own client counts as an application when it writes or cannot log in", () => {
  const check = (fields: Partial<ApplicationFields>) =>
    isTool(addApplications([makeApplication({ clientId: "weir-cli", ...fields })], 0)[0]!);
  expect({
    reads: check({ topics: [makeClientTopic("orders", { producedBytes: null, fetchedBytes: 1 })] }),
    mistypes: check({ errors: [makeClientError({ api: "Metadata" })] }),
    writes: check({ topics: [makeClientTopic("orders")] }),
    guesses: check({ errors: [makeClientError({ api: "SaslAuthenticate" })] }),
  }).toEqual({ reads: true, mistypes: true, writes: false, guesses: false });
});
