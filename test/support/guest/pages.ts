/** What the tests with a guest type: the blocks of the manual's pages, and kcat. */
import { readPage } from "../manual.ts";

/** With these options, kcat outlasts the pauses of an emulated machine. */
export const PATIENT = "-E -m 300 -X socket.timeout.ms=300000 -X api.version.request.timeout.ms=300000";

function listBlocks(page: string): { readonly kind: string; readonly text: string }[] {
  return [...readPage(page).matchAll(/^```(\w*)\n(.*?)^```$/gms)].map(([, kind = "", text = ""]) => ({ kind, text }));
}

export function findBlock(page: string, words: string): string {
  const block = listBlocks(page).find(({ text }) => text.includes(words));
  if (block === undefined) throw new Error(`no block of ${page} has "${words}"`);
  return block.text;
}
