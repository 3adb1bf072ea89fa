/** The pages as scripts/build.ts bundles them. The import fails where they are not built. */
import path from "../../build/console/pages.bin" with { type: "file" };

export const bundlePath: string = path;
