/** Builds URLs of views and of the API. */
export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** Appends `query` to `path`, without the parameters whose values are empty. */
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

/** Returns the URL of a subject's page. Without `version`, the page shows the latest version. */
export function subjectUrl(subject: string, version?: number): string {
  return withQuery(`/schemas/${encodeURIComponent(subject.toWellFormed())}`, { version });
}

/** Returns the URL that leads to a subject version with this schema id. If several subjects have the id, `subject` is preferred. */
export function schemaIdUrl(id: number, subject: string): string {
  return withQuery(`/schemas/ids/${id}`, { subject });
}

/**
 * Encodes a name as a path segment. A browser would drop a segment that is empty or only dots, so such a name gets a leading "~". So does a
 * name that already begins with "~".
 */
const toSegment = (name: string): string => (/^(?:~|\.*$)/.test(name) ? "~" : "") + encodeURIComponent(name.toWellFormed());

/** Returns the path of a group's page, which is also the group's path in the API. */
export function groupUrl(group: string): string {
  return `/groups/${toSegment(group)}`;
}

/** Returns the path of a connector's page, which is also the connector's path in the API. */
export function connectorUrl(connector: string): string {
  return `/connectors/${toSegment(connector)}`;
}
