// Watches: native/src/device src/storage/wal/native-wal-device.ts src/objectstore/directory-store.ts test/chaos/power-cuts test/chaos/power-cuts.ts
/** A short run. `bun test/chaos/power-cuts.ts --then-without-flush` is the full one. */
import { expect } from "bun:test";
import { SERVICE_NAMES } from "../../chaos/power-cuts/services.ts";
import { runPowerCuts } from "../../chaos/power-cuts.ts";
import { GUEST_TEST_TIMEOUT_MS, guestMissing, hasGuest } from "../../support/guest/guest.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir && hasGuest, hasWeir ? guestMissing : weirMissing)(
  "after a power cut, brokers on a device, on ext4 and on XFS start by themselves and have all that they acknowledged",
  async () => {
    const { findings } = await runPowerCuts({ cuts: 1, names: SERVICE_NAMES });
    expect(Object.fromEntries(findings)).toEqual({});
  },
  GUEST_TEST_TIMEOUT_MS,
);
