/**
 * The names of subjects. `:.CONTEXT:NAME` is the subject NAME in a context, which has ids and settings of its own. `:.CONTEXT:` stands for
 * the context itself. The default context is ".", and its subjects are stored without the prefix.
 */

export const DEFAULT_CONTEXT = ".";
const MAX_SUBJECT_LENGTH = 1000;

export function splitSubject(subject: string): { readonly context: string; readonly name: string } {
  if (!subject.startsWith(":.")) return { context: DEFAULT_CONTEXT, name: subject };
  const end = subject.indexOf(":", 1);
  return end === -1 ? { context: subject.slice(1), name: "" } : { context: subject.slice(1, end), name: subject.slice(end + 1) };
}

export function getContext(subject: string): string {
  return subject.startsWith(":.") ? splitSubject(subject).context : DEFAULT_CONTEXT;
}

/** Normalizes the name of a context to `.NAME`. The path of a URL may give it as `NAME`, `.NAME` or `:.NAME:`. */
export function toContext(named: string): string {
  return `.${named.replace(/^:|:$/g, "").replace(/^\./, "")}`;
}

/** Returns the stored form of `subject`. A subject without a context prefix is put into `context`. */
export function qualify(subject: string, context: string): string {
  const parts = subject.startsWith(":.") ? splitSubject(subject) : { context, name: subject };
  return parts.context === DEFAULT_CONTEXT ? parts.name : `:${parts.context}:${parts.name}`;
}

/** Returns why no subject of this name can be stored, or undefined if one can. */
export function findSubjectFault(subject: string, mayBeContext = false): string | undefined {
  const { name } = splitSubject(subject);
  if (subject.length > MAX_SUBJECT_LENGTH) return `it is longer than ${MAX_SUBJECT_LENGTH} characters`;
  if (/\p{Cc}/u.test(subject)) return "it has a control character";
  if (name === "" && !mayBeContext) return "it has no name";
  if (name === "." || name === "..") return "a URL cannot name it";
  if (name === "*" || name.startsWith(":*:") || name.startsWith(":.")) return "it looks like a pattern or a second context";
  // When the registry replays its stored records, it strips one prefix `:.:` of the default context from each subject. A subject stored as
  // `:.:orders` would then overwrite the subject `orders`.
  if (qualify(subject, DEFAULT_CONTEXT) !== subject) return "it names the default context twice";
  return undefined;
}

/**
 * Splits "SUBJECT", "SUBJECT:3" or "SUBJECT:latest". The colons of a context belong to the subject. Returns undefined if the number is not
 * a valid version.
 */
export function trySplitVersion(text: string): { readonly subject: string; readonly version: number | "latest" | undefined } | undefined {
  const [, subject, version] = /^(.+):(\d+|latest)$/s.exec(text) ?? [];
  if (subject === undefined || /^:\.[^:]*$/.test(subject)) return { subject: text, version: undefined };
  if (version === "latest") return { subject, version };
  return Number(version) >= 1 && Number(version) < 2 ** 31 ? { subject, version: Number(version) } : undefined;
}
