/** The path of the console's static files, as scripts/build.ts bundles them. Importing this module fails if they were not built. */
import path from "../../build/console/pages.bin" with { type: "file" };

export const bundlePath: string = path;
