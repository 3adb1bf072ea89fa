/** Builds URLs of views and of the API. */
export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** Leaves out empty values. */
export function withQuery(path: string, query: Query = {}): string {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) if ((value ?? "") !== "") search.set(name, String(value));
  return search.size === 0 ? path : `${path}?${search}`;
}

export function topicUrl(topic: string): string {
  return `/topics/${encodeURIComponent(topic)}`;
}

export function linkUrl(link: string): string {
  return `/links/${encodeURIComponent(link)}`;
}

/** Without `version`, the latest. */
export function subjectUrl(subject: string, version?: number): string {
  return withQuery(`/schemas/${encodeURIComponent(subject.toWellFormed())}`, { version });
}

/** Leads to a version that has this id. `subject` is the likely one. */
export function schemaIdUrl(id: number, subject: string): string {
  return withQuery(`/schemas/ids/${id}`, { subject });
}

/** A browser would drop a segment that is empty or only dots, so such a name gets a "~" before it. */
const toSegment = (name: string): string => (/^(?:~|\.*$)/.test(name) ? "~" : "") + encodeURIComponent(name.toWellFormed());

/** Also the group's path in the API. */
export function groupUrl(group: string): string {
  return `/groups/${toSegment(group)}`;
}

/** Also the connector's path in the API. */
export function connectorUrl(connector: string): string {
  return `/connectors/${toSegment(connector)}`;
}
