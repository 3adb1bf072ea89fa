/** An executable that contains no addons, and reads them from a folder (src/native/load-library.ts). */

/** The options of `Bun.build`. They leave out the two modules that embed the addons, so the folder may still be empty. */
export function describeExternalAddons(folder: string): { external: string[]; define: Record<string, string> } {
  return { external: ["*/addon-file.ts", "*/parquet-file.ts"], define: { BUILD_ADDON_FOLDER: JSON.stringify(folder) } };
}
