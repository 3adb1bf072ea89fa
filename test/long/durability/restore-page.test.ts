/** docs/restore.md, line by line in one shell: a cluster comes back from its bucket, and then from a backup, with the commands of the page. */
import { expect } from "bun:test";
import { join } from "node:path";
import { typePage, whyNoTour } from "../../conformance/docs/tour.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const READ_RESTORED = `\`\`\`sh
kill -9 %%; wait; rm -r bucket disk
weir start --override object.store=file:restored --override wal=file:disk/wal?size=256MiB >>weir.log 2>&1 &
curl -sS --retry 60 --retry-all-errors --retry-delay 1 --fail 127.0.0.1:8080/readyz
weir consume orders --from beginning --until-end
\`\`\`
\`\`\`text
one
two
\`\`\`
`;

testIf(hasWeir && whyNoTour === undefined, whyNoTour ?? weirMissing)(
  "a cluster is restored from its bucket and from a backup with the commands of the page",
  async () => {
    // `chaos/regions.ts` types the last section, which needs two clusters.
    const [page] = (await Bun.file(join(repositoryRoot, "docs", "restore.md")).text()).split("\n## A second region\n");
    const lostDisk = await Bun.file(join(import.meta.dir, "lost-disk.md")).text();
    expect(await typePage(`${lostDisk}\n${page}\n${READ_RESTORED}`)).toEqual([]);
  },
  300_000,
);
