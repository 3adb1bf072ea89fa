/**
 * The path of the built Rust addon. This import is in its own file, so that `load-addon.ts` can catch the error if the addon was not built.
 * The addon's extension is .bin and not .node, because a bundled .node file is extracted into the temporary directory at startup.
 */
import path from "../../build/native/weir.bin" with { type: "file" };

export const addonPath: string = path;
