/** Registers the stores without a server: `file:` (a directory) and `memory:`. Their cost estimates use the prices of S3. */
import { resolve } from "node:path";
import { DirectoryStore } from "../directory-store.ts";
import { MemoryStore } from "../memory-store.ts";
import { S3_PRICES } from "../store-usage.ts";
import type { StoreKind, StorePlace } from "./store-kind.ts";
import { AMAZON } from "./vendors.ts";

const LOCAL = {
  access: {},
  vendor: AMAZON,
  prices: S3_PRICES,
  permissions: { put: "writing", get: "reading", list: "listing", delete: "deleting" },
};

export const DIRECTORY_KIND: StoreKind = {
  scheme: "file:",
  form: "file:DIR",
  parse(directory, fail) {
    if (directory === "" || directory.includes("?")) throw fail("file:DIR with a directory and no options");
    const open: StorePlace["open"] = async ({ clock, random, isReadOnly = false, isForTables = false }) =>
      isReadOnly
        ? DirectoryStore.openToRead(directory, clock)
        : DirectoryStore.open(directory, random, clock, { removesFolders: isForTables });
    const uri = `file://${resolve(directory).replace(/\/$/, "")}`;
    return { ...LOCAL, name: `file:${directory}`, uri, logDir: directory, keptIn: "directory", open };
  },
};

export const MEMORY_KIND: StoreKind = {
  scheme: "memory:",
  form: "memory:",
  parse(rest, fail, form) {
    if (rest !== "") throw fail(form);
    const open: StorePlace["open"] = async ({ clock }) => new MemoryStore(clock);
    return { ...LOCAL, name: "memory:", uri: "memory:", logDir: "memory:", keptIn: "memory", open };
  },
};
