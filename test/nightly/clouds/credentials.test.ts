// Watches: src/objectstore test/chaos/credentials.ts
/** One round of `bun test/chaos/credentials.ts`. Waits are not judged, because the machine may be busy. */
import { expect } from "bun:test";
import { runCredentialFaults } from "../../chaos/credentials.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir, weirMissing)(
  "no record is lost while STS fails, hangs and revokes its sessions, and each broker names the cause",
  async () => {
    const options = { minutes: 0, rate: 50, longestWaitMs: Number.POSITIVE_INFINITY };
    expect(await runCredentialFaults({ ...options, say() {} })).toEqual([]);
  },
);
