import { expect, test } from "bun:test";
import { addApplications } from "../../../../../src/client/admin/clients/add-applications.ts";
import { toNamed } from "../../../../../src/client/admin/findings/find-applications.ts";
import { listClients } from "../../../../../src/console/api/clients/client-list.ts";
import { ClientQuery } from "../../../../../src/console/api/clients/client-schemas.ts";
import { makeApplication, makeClientError, makeFinding } from "../../../support/applications.ts";

const failing = Array.from({ length: 12 }, (_, index) =>
  makeApplication({ clientId: `failing-${index}`, errors: [makeClientError({ lastMs: index })] }),
);
const applications = addApplications([...failing, ...["calm", "mailer", "weir-cli"].map((clientId) => makeApplication({ clientId }))], 100);
const findings = [
  makeFinding({ code: "of-mailer", applications: applications.filter(({ clientId }) => clientId === "mailer").map(toNamed) }),
  makeFinding({ code: "of-nobody", topic: "orders" }),
];
const list = (query: Record<string, string>) => listClients(applications, { findings, unchecked: [] }, ClientQuery.parse(query), 0);
const listCodes = (query: Record<string, string>) => list(query).findings.items.map(({ code }) => code);

test("each page leads with the findings and the latest errors of all pages", () => {
  const { items, errors } = list({ skip: "13" });
  expect({ page: items.map(({ clientId }) => clientId), shown: errors.items.length, total: errors.total }).toEqual({
    page: ["calm"],
    shown: 10,
    total: 12,
  });
  expect(errors.items[0]!.application.clientId).toBe("failing-11");
  expect(listCodes({ skip: "13" })).toEqual(["of-mailer", "of-nobody"]);
});

test("an application with a finding and no error has a problem", () => {
  const { items, total } = list({ problems: "true" });
  expect({ total, last: items.at(-1) }).toMatchObject({ total: 13, last: { clientId: "mailer", findings: [{ code: "of-mailer" }] } });
});

test("a finding without an application is left out only by a filter that excludes it", () => {
  expect(listCodes({ problems: "true", topic: "orders" })).toContain("of-nobody");
  expect(listCodes({ topic: "clicks" })).not.toContain("of-nobody");
  expect(listCodes({ search: "mailer" })).toEqual(["of-mailer"]);
  expect(listCodes({ search: "calm" })).toEqual([]);
});
