/** The parts that all pages are made of. ../README.md describes them. */
export * from "./api.ts";
export * from "./buttons.tsx";
export * from "./cards.tsx";
export * from "./charts.tsx";
export * from "./dialog.tsx";
export * from "./events.ts";
export * from "./fields.tsx";
export * from "./format.ts";
export * from "./hooks.ts";
export * from "./icons.tsx";
export * from "./page-header.tsx";
export { toBrowserUrl } from "./prefix.ts";
export * from "./schema-types.ts";
export * from "./states.tsx";
export * from "./table.tsx";
export { toast } from "./toast.tsx";
export * from "./urls.ts";
export * from "./user-text.tsx";
