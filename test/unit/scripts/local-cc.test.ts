import { expect, test } from "bun:test";
import { describeLocalBuild } from "../../../scripts/lib/cargo.mjs";
import { mustRunTool } from "../../support/tools.ts";

async function listOptions(file: string): Promise<string> {
  const compiler = describeLocalBuild("broker").environment.CC ?? "";
  return (await mustRunTool([compiler, "-O3", "-c", file], { environment: { LOCAL_CC: "echo" } })).trim();
}

test.each(["compress/zstd_fast.c", "compress/huf_compress.c", "decompress/zstd_decompress_block.c"])(
  "a local build keeps zstd's inlined loops in %s, which default settings run",
  async (file) => {
    expect(await listOptions(`zstd/lib/${file}`)).toBe(`-O3 -c zstd/lib/${file} -O2`);
  },
);

test("a local build optimizes the high compression levels, but does not force inlining", async () => {
  expect(await listOptions("zstd/lib/compress/zstd_lazy.c")).toEndWith(" -O2 -DZSTD_NO_INLINE");
  expect(await listOptions("liblz4/lib/lz4hc.c")).toEndWith(" -O2 -DLZ4_FORCE_INLINE=static");
});
