/** Reads the JUnit report of `bun test`. */
import type { AllowedSkip } from "../../test/allowed-skips.ts";

const ENTITIES: Readonly<Record<string, string>> = { amp: "&", apos: "'", gt: ">", lt: "<", quot: '"' };

function readAttribute(element: string, name: string): string {
  const text = new RegExp(` ${name}="([^"]*)"`).exec(element)?.[1] ?? "";
  return text.replace(/&(\w+);/g, (whole, entity: string) => ENTITIES[entity] ?? whole);
}

/** Each skipped or todo test that is not allowed, with its file and its groups, which may carry the reason. */
export function listUnexpectedSkips(xml: string, allowed: readonly AllowedSkip[]): string[] {
  return [...xml.matchAll(/(<testcase\b[^>]*[^/]>)\s*<skipped\b/g)].flatMap(([, element = ""]) => {
    const [file, group, name] = [readAttribute(element, "file"), readAttribute(element, "classname"), readAttribute(element, "name")];
    if (allowed.some((skip) => skip.file === file && name.startsWith(skip.title))) return [];
    return [`${file}: ${group === "" ? "" : `${group} > `}${name}`];
  });
}

export interface FileTime {
  readonly file: string;
  readonly seconds: number;
}

export function listFileTimes(xml: string): FileTime[] {
  return [...xml.matchAll(/<testsuite\b[^>]*>/g)]
    .filter(([element]) => readAttribute(element, "name") === readAttribute(element, "file"))
    .map(([element]) => ({ file: readAttribute(element, "file"), seconds: Number(readAttribute(element, "time")) }));
}
