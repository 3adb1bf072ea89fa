/** An executable that contains no addons, and reads them from a folder (src/native/load-library.ts). */

/** The flags of `bun build`. They leave out the two modules that embed the addons, so the folder may still be empty. */
export function listExternalAddonFlags(folder: string): readonly string[] {
  return ["--external=*/addon-file.ts", "--external=*/parquet-file.ts", `--define=BUILD_ADDON_FOLDER=${JSON.stringify(folder)}`];
}
