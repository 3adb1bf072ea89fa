import { expect, test } from "bun:test";
import { explainSandbox } from "../../../../src/base/system/unit-sandbox.ts";

test.each([
  ["EROFS", "/data/weir", "ReadWritePaths=/data/weir with `systemctl edit weir`"],
  ["EROFS", "/my data/50%", 'ReadWritePaths="/my data/50%%" with'],
  ["EACCES", "/home", "ProtectHome=tmpfs"],
  ["EPERM", "/dev/xvdf", "DeviceAllow=/dev/xvdf rw"],
  ["EACCES", "/dev/xvdf", "weir wal setup"],
])("in the unit, %s at %s names %s", (errno, path, remedy) => {
  expect(explainSandbox(errno, path, "weir")).toContain(remedy);
});

test("the sandbox is not blamed for what it cannot cause", () => {
  expect([explainSandbox("EACCES", "/data/weir", "weir"), explainSandbox("ENOSPC", "/home", "weir")]).toEqual([undefined, undefined]);
});
