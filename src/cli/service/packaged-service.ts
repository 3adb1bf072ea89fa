/**
 * The paths and names that the packaged systemd service (`packaging/systemd/weir.service`) uses, and a parser for its `EnvironmentFile=`.
 */
export const SERVICE = {
  unit: "weir.service",
  configFile: "/etc/weir/weir.properties",
  environmentFile: "/etc/default/weir",
  folder: "/var/lib/weir",
  unsetVariables: ["BUN_BE_BUN", "BUN_OPTIONS", "NODE_OPTIONS"],
} as const;

/**
 * Matches one entry of a systemd environment file: a comment, or NAME=VALUE. A value consists of any number of quoted strings, followed by
 * unquoted text. Once the unquoted text has begun, quotes are ordinary characters.
 */
const ENTRY = /^[ \t]*(?:[#;].*|([^=\n]+)=((?:[ \t]*(?:'[^']*'|"(?:\\[\s\S]|[^"\\])*"))*)[ \t]*((?:\\[\s\S]|[^\\\n])*))/gm;
const QUOTED = /'([^']*)'|"((?:\\[\s\S]|[^"\\])*)"/g;

/** Parses the file as systemd.exec(5) describes. Unlike a shell, it expands nothing, and ignores a line that begins with `export`. */
export function parseEnvironmentFile(text: string): Record<string, string> {
  const resolveEscape = (_: string, character: string): string => (character === "\n" ? "" : character);
  const variables: Record<string, string> = {};
  for (const [, name = "", quoted = "", rest = ""] of text.replaceAll("\r\n", "\n").matchAll(ENTRY)) {
    if (!/^[A-Za-z_]\w*$/.test(name.trimEnd())) continue;
    const parts = [...quoted.matchAll(QUOTED)].map(([, single, double = ""]) => single ?? double.replace(/\\(["\\`$\n])/g, resolveEscape));
    variables[name.trimEnd()] = parts.join("") + rest.replace(/(?<!\\)[ \t]+$/, "").replace(/\\([\s\S])/g, resolveEscape);
  }
  return variables;
}
