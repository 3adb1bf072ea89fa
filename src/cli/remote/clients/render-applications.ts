/** Renders client applications as text for a terminal. Clients choose most of the strings, so each is escaped with `showText`. */
import { showElapsed } from "../../../base/text/elapsed.ts";
import { renderBytes } from "../../../base/text/render-bytes.ts";
import { type Application, type ApplicationError, listProblems } from "../../../client/admin/clients/add-applications.ts";
import { type ApplicationTrend, toApplicationTrend } from "../../../client/admin/clients/application-trend.ts";
import type { Finding } from "../../../client/admin/findings/finding.ts";
import type { ExplainedApplication } from "../../../client/admin/findings/join-findings.ts";
import { counted, joinParts, renderFields, renderTable } from "../../output.ts";
import {
  CELL_CHARACTERS,
  NAME_CHARACTERS,
  nameApplication,
  SENTENCE_CHARACTERS,
  showClientId,
  showFirst,
  showText,
  showUser,
} from "../client-text.ts";
import { renderAttention } from "../render-attention.ts";
import { renderTrend, showMost, showPerMinute, toMean } from "../render-trend.ts";

const LISTED_PROBLEMS = 3;

const showRate = (bytes: number | null): string | null => (bytes === null ? null : `${renderBytes(Math.ceil(bytes))}/s`);
const showRequests = (requests: number): string => `${requests.toFixed(requests < 10 ? 1 : 0)}/s`;
const showThrottling = (share: number): string | null => (share > 0 ? `${Math.ceil(share * 100)}%` : null);
const showAgo = (atMs: number, nowMs: number): string => `${showElapsed(nowMs - atMs)} ago`;
const showAll = (texts: readonly string[]): string => texts.map((text) => showText(text, NAME_CHARACTERS)).join(", ");

export interface ListLayout {
  /**
   * Whether the problems are printed before the table of applications. That is done only on a terminal, because scripts expect the table on
   * the first line.
   */
  readonly leadsWithProblems: boolean;
  /**
   * The maximum number of findings (problems that the brokers have diagnosed) to print. At most as many applications with errors are
   * printed.
   */
  readonly mostProblems: number;
}

/**
 * Renders the default output of `weir cluster clients`: the table of applications, the findings, and each application's errors and hints.
 */
export function renderList(applications: readonly Application[], findings: readonly Finding[], nowMs: number, layout: ListLayout): string {
  const { leadsWithProblems, mostProblems } = layout;
  const explain = (application: Application): string => {
    const problems = listProblems(application);
    const more = problems.length > LISTED_PROBLEMS ? `  --detail shows ${problems.length - LISTED_PROBLEMS} more\n` : "";
    return `${nameApplication(application)}\n${renderErrors(problems.slice(0, LISTED_PROBLEMS), nowMs)}${more}${renderHints(application)}`;
  };
  const failing = applications.filter((application) => listProblems(application).length > 0);
  const hinted = applications.filter((application) => listProblems(application).length === 0 && application.hints.length > 0);
  const renderMore = ({ length }: readonly unknown[], noun: string, rest = ""): string =>
    length > mostProblems ? `and ${counted(length - mostProblems, `more ${noun}`)}${rest}; --problems shows all\n` : "";
  const problems = [
    renderAttention(findings.slice(0, mostProblems)) + renderMore(findings, "finding"),
    ...failing.slice(0, mostProblems).map(explain),
    renderMore(failing, "application", " with errors"),
  ];
  const table = renderApplicationTable(applications);
  return joinParts([...(leadsWithProblems ? [...problems, table] : [table, ...problems]), ...hinted.map(explain)]);
}

function renderApplicationTable(applications: readonly Application[]): string {
  const header = ["client id", "user", "library", "conns", "address", "zone", "produce", "fetch", "requests", "throttled", "errors"];
  const rows = applications.map((application) => [
    showClientId(application.clientId, CELL_CHARACTERS),
    showUser(application.principal, CELL_CHARACTERS),
    showFirst(application.software),
    application.connections,
    showFirst(application.addresses),
    showFirst(application.zones),
    showRate(application.rates.producedBytes || null),
    showRate(application.rates.fetchedBytes || null),
    showRequests(application.rates.requests),
    showThrottling(application.throttledShare),
    listProblems(application).reduce((total, { count }) => total + count, 0),
  ]);
  return renderTable(header, rows);
}

export function renderDetail(application: ExplainedApplication, nowMs: number): string {
  const { rates, topics, errors } = application;
  const about = renderFields([
    ["client id", showClientId(application.clientId, NAME_CHARACTERS)],
    ["user", showUser(application.principal, NAME_CHARACTERS)],
    ["library", showAll(application.software)],
    ["connections", application.connections],
    ["addresses", showAll(application.addresses)],
    ["listeners", showAll(application.listeners)],
    ["zones", showAll(application.zones)],
    ["first seen", showAgo(application.firstMs, nowMs)],
    ["last seen", showAgo(application.lastMs, nowMs)],
    ["produce", showRate(rates.producedBytes)],
    ["fetch", showRate(rates.fetchedBytes)],
    ["requests", showRequests(rates.requests)],
    ["throttled", showThrottling(application.throttledShare)],
    ["groups", showAll(application.groups)],
    ["transactional ids", showAll(application.transactionalIds)],
    ["new producers", application.newProducers],
    ["created topics", showAll(application.createdTopics)],
  ]);
  const given = application.givenAddresses;
  const onlyMetadata = given && `It has only asked for metadata. It was given these brokers: ${showAll(given)}\n`;
  const rows = topics.map(({ name, producedBytes, fetchedBytes, lastMs }) => [
    showText(name, NAME_CHARACTERS),
    showRate(producedBytes),
    showRate(fetchedBytes),
    showAgo(lastMs, nowMs),
  ]);
  const used = rows.length === 0 ? "" : renderTable(["topic", "produce", "fetch", "last used"], rows);
  const ordered = [...listProblems(application), ...errors.filter(({ isProblem }) => !isProblem)];
  return joinParts([
    about,
    onlyMetadata ?? "",
    renderApplicationTrend(toApplicationTrend(application, nowMs)),
    used,
    renderAttention(application.findings, "  ") + renderErrors(ordered, nowMs) + renderHints(application),
  ]);
}

function renderApplicationTrend(trend: ApplicationTrend | null): string {
  if (trend === null) return "";
  return renderTrend([
    { name: "errors", values: trend.errors, show: showPerMinute },
    { name: "connections", values: trend.connections, show: showMost },
    { name: "new producers", values: trend.newProducers, show: showPerMinute },
    { name: "produce", values: trend.producedBytes, show: (rates) => showRate(toMean(rates)) },
    { name: "fetch", values: trend.fetchedBytes, show: (rates) => showRate(toMean(rates)) },
    { name: "requests", values: trend.requests, show: (rates) => showRequests(toMean(rates)) },
    { name: "throttled", values: trend.throttledShare, show: (shares) => showThrottling(toMean(shares)) ?? "0%" },
  ]);
}

const renderLine = (label: string, text: string): string => `  ${label.padEnd(9)}${text}\n`;

export function renderErrors(errors: readonly ApplicationError[], nowMs: number): string {
  const render = ({ api, error, topic, group, transactionalId, reason, remedy, isRoutine, count, lastMs }: ApplicationError): string => {
    const resources = Object.entries({ topic, group, "transactional id": transactionalId }).flatMap(([kind, name]) =>
      name === null ? [] : `${kind} ${showText(name, NAME_CHARACTERS)}`,
    );
    const facts = [
      api === null ? error : `${error} in ${api}`,
      ...resources,
      `${count === 1 ? "once," : `${count} times, last`} ${showAgo(lastMs, nowMs)}`,
    ];
    return (
      renderLine(isRoutine ? "routine" : "error", facts.join(", ")) +
      renderLine("  reason", showText(reason, SENTENCE_CHARACTERS)) +
      (remedy === null ? "" : renderLine("  remedy", showText(remedy, SENTENCE_CHARACTERS)))
    );
  };
  return errors.map(render).join("");
}

function renderHints({ hints }: Application): string {
  return hints.map(({ text }) => renderLine("hint", showText(text, SENTENCE_CHARACTERS))).join("");
}
