/** Finds links and anchors of Markdown pages that lead nowhere. */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** The targets of all links and pictures of the page at `path`. */
export function listLinks(path: string): readonly string[] {
  return [...readProse(path).matchAll(/`[^`\n]*`|\]\(([^)\s]+)\)/g)].flatMap((match) => match[1] ?? []);
}

/** The relative links of the page at `path` whose file or heading does not exist. */
export function listDeadLinks(path: string): readonly string[] {
  return listLinks(path).filter(
    (link) => !/^[a-z]+:/.test(link) && !targetExists(link.startsWith("#") ? path + link : join(dirname(path), link)),
  );
}

/** `target` is a path, with an optional `#anchor`. */
export function targetExists(target: string): boolean {
  const [path = "", anchor] = target.split("#");
  return existsSync(path) && (anchor === undefined || listAnchors(path).includes(anchor));
}

/** The anchors of a page's headings, as GitHub makes them, and those that are written as `<a id="NAME">`. */
function listAnchors(path: string): readonly string[] {
  return [...readProse(path).matchAll(/^#+ (.+)$|<a id="([^"]+)">/gm)].map(([, heading, id = ""]) =>
    (heading ?? id)
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

/** A page without its code blocks, which have neither links nor headings. */
function readProse(path: string): string {
  return readFileSync(path, "utf8").replace(/^```.*?^```$/gms, "");
}
