/** What must hold before a release is published, and its notes. */
import { ScriptFailure } from "./process.ts";

/** The compiler of released packages. The Dockerfile and the workflows name it too, and a test compares them. */
export const RELEASE_RUST = "1.100.1";

export interface ReleaseFacts {
  readonly tag: string;
  readonly version: string;
  /** As `weir version` names it. */
  readonly commit: string;
  readonly changelog: string;
}

/** Returns the changelog's section of this version. Throws a ScriptFailure that names the obstacle. */
export function readReleaseNotes({ tag, version, commit, changelog }: ReleaseFacts): string {
  if (tag !== `v${version}`) throw new ScriptFailure(`the tag is ${tag}, but package.json has version ${version}`);
  if (!/^[0-9a-f]+$/.test(commit)) throw new ScriptFailure(`the sources are not a clean commit (${commit})`);
  const [heading = "", ...lines] = changelog.split(/^## /m)[1]?.split("\n") ?? [];
  if (heading.replace(/ \(\d{4}-\d\d-\d\d\)$/, " (DATE)") !== `${version} (DATE)`)
    throw new ScriptFailure(`the first section of CHANGELOG.md must be "${version} (YYYY-MM-DD)", and it is "${heading}"`);
  return `${lines.join("\n").trim()}\n`;
}
