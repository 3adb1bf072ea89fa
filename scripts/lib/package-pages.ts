/**
 * The documents of a package: the manual, and every file that its links reach, except source code. Links are rewritten to the files' places
 * in the package.
 *
 * The manual is README.md, CHANGELOG.md and docs/*.md. All its links must work in the package, so a link to source code is an error there.
 * Other pages, such as a module's README, may link to source code. Such a link becomes its text.
 */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, normalize, relative } from "node:path";

/** Paths inside a package. `folder` gets the pages of docs/. */
export interface DocumentLayout {
  readonly readme: string;
  readonly folder: string;
}

export interface PackagedDocument {
  /** The path in the checkout. */
  readonly source: string;
  /** The path in the package. */
  readonly path: string;
  /** A page's text with its links rewritten. Other files have none, and are copied. */
  readonly text?: string;
}

export const TARBALL_LAYOUT: DocumentLayout = { readme: "README.md", folder: "docs" };
export const DEB_LAYOUT: DocumentLayout = { readme: "usr/share/doc/weir/README.md", folder: "usr/share/doc/weir" };

/** Pages, pictures, examples and the licence. */
const DOCUMENT = /\.(?:md|png|svg|yaml|json|properties)$|^LICENSE$/;
/** Code can look like a link, as the rules for Kerberos names do. */
const CODE_OR_LINK = /^```.*?^```$|`[^`\n]*`|\[([^\]]*)\]\(([^)\s]+)\)/gms;

/** `root` is the checkout. Throws if a page of the manual links to something that no package has. */
export function collectDocuments(root: string, layout: DocumentLayout): readonly PackagedDocument[] {
  const manual = listManual(root);
  const sources = new Set(manual);
  const documents: PackagedDocument[] = [];
  // The loop also visits the files that it adds.
  for (const source of sources) {
    const path = placeDocument(source, layout);
    if (!source.endsWith(".md")) {
      documents.push({ source, path });
      continue;
    }
    const text = readFileSync(join(root, source), "utf8").replace(CODE_OR_LINK, (link, label: string, target: string | undefined) => {
      if (target === undefined || /^(?:[a-z]+:|#)/.test(target)) return link;
      const [file = "", anchor] = target.split("#");
      const linked = normalize(join(dirname(source), file));
      if (!DOCUMENT.test(linked)) {
        if (!manual.includes(source)) return label;
        throw new Error(`${source} links to ${linked}, which no package has. State the facts in a Markdown page, and link to that.`);
      }
      sources.add(linked);
      return `[${label}](${relative(dirname(path), placeDocument(linked, layout))}${anchor === undefined ? "" : `#${anchor}`})`;
    });
    documents.push({ source, path, text });
  }
  return documents;
}

/** The paths of the manual's pages in the checkout. */
export function listManual(root: string): readonly string[] {
  const names = readdirSync(join(root, "docs")).filter((name) => name.endsWith(".md"));
  return ["README.md", "CHANGELOG.md", ...names.sort().map((name) => join("docs", name))];
}

function placeDocument(source: string, { readme, folder }: DocumentLayout): string {
  // The manual's index gets another name, because the README may be in the same folder.
  if (source === "docs/README.md") return join(folder, "index.md");
  if (dirname(source) === ".") return join(dirname(readme), source);
  return join(folder, source.replace(/^docs\//, ""));
}
