/** Applications as text for a terminal. Clients choose most of the words, so each passes `showText`. */
import { showElapsed } from "../../../base/text/elapsed.ts";
import { renderBytes } from "../../../base/text/render-bytes.ts";
import { escapeControls } from "../../../base/trouble.ts";
import { type Application, type ApplicationError, listProblems } from "../../../client/admin/clients/add-applications.ts";
import { renderFields, renderTable } from "../../output.ts";

/** Directional marks, line separators and spaces without width. They could reorder a line, or make two names look the same. */
const INVISIBLE = /[\u061c\u200b\u200e\u200f\u2028-\u202e\u2060\u2066-\u2069\ufeff]/g;
const CELL_CHARACTERS = 48;
const NAME_CHARACTERS = 256;
const SENTENCE_CHARACTERS = 1000;
const LISTED_PROBLEMS = 3;

/** JSON keeps its value. */
export function escapeInvisible(text: string): string {
  return text.replace(INVISIBLE, (mark) => `\\u${mark.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

function showText(text: string, most: number): string {
  const characters = [...escapeInvisible(escapeControls(text.toWellFormed()))];
  return characters.length > most ? `${characters.slice(0, most - 3).join("")}...` : characters.join("");
}

const showUser = (principal: string | null, most: number): string =>
  principal === null ? "(not authenticated)" : showText(principal.replace(/^User:/, ""), most);
const showClientId = (clientId: string | null, most: number): string =>
  clientId === null ? "(none)" : clientId === "" ? "(empty)" : showText(clientId, most);
const showRate = (bytes: number | null): string | null => (bytes === null ? null : `${renderBytes(Math.ceil(bytes))}/s`);
const showRequests = (requests: number): string => `${requests.toFixed(requests < 10 ? 1 : 0)}/s`;
const showThrottling = (share: number): string | null => (share > 0 ? `${Math.ceil(share * 100)}%` : null);
const showAgo = (atMs: number, nowMs: number): string => `${showElapsed(nowMs - atMs)} ago`;
const showAll = (texts: readonly string[]): string => texts.map((text) => showText(text, NAME_CHARACTERS)).join(", ");
const showFirst = ([first = "", ...others]: readonly string[]): string =>
  showText(first, CELL_CHARACTERS) + (others.length > 0 ? ` +${others.length}` : "");

/** "checkout (user alice)", or "a client at 10.0.0.7 (not authenticated)". */
export function nameApplication({ principal, clientId, addresses }: Pick<Application, "principal" | "clientId" | "addresses">): string {
  const name = clientId === null ? `a client at ${showFirst(addresses)}` : showClientId(clientId, NAME_CHARACTERS);
  return `${name} ${principal === null ? showUser(null, 0) : `(user ${showUser(principal, NAME_CHARACTERS)})`}`;
}

/** A table, and below it the problems and hints of each application. */
export function renderList(applications: readonly Application[], nowMs: number): string {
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
  const findings = applications.flatMap((application) => {
    const problems = listProblems(application);
    const more = problems.length > LISTED_PROBLEMS ? `  --detail shows ${problems.length - LISTED_PROBLEMS} more\n` : "";
    const text = renderErrors(problems.slice(0, LISTED_PROBLEMS), nowMs) + more + renderHints(application);
    return text === "" ? [] : `${nameApplication(application)}\n${text}`;
  });
  return [renderTable(header, rows), ...findings].join("\n");
}

export function renderDetail(application: Application, nowMs: number): string {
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
  ]);
  const rows = topics.map(({ name, producedBytes, fetchedBytes, lastMs }) => [
    showText(name, NAME_CHARACTERS),
    showRate(producedBytes),
    showRate(fetchedBytes),
    showAgo(lastMs, nowMs),
  ]);
  const used = rows.length === 0 ? "" : renderTable(["topic", "produce", "fetch", "last used"], rows);
  const ordered = [...listProblems(application), ...errors.filter(({ isProblem }) => !isProblem)];
  return [about, used, renderErrors(ordered, nowMs) + renderHints(application)].filter((part) => part !== "").join("\n");
}

const renderLine = (label: string, text: string): string => `  ${label.padEnd(9)}${text}\n`;

function renderErrors(errors: readonly ApplicationError[], nowMs: number): string {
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
