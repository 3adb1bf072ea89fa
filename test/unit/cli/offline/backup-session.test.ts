import { expect, test } from "bun:test";
import { keepTrouble } from "../../../../src/base/trouble.ts";
import { withBackup } from "../../../../src/cli/offline/backup-session.ts";
import { adviseOnDirectFailure } from "../../../../src/objectstore/s3/s3-errors.ts";
import { storeTrouble } from "../../../../src/objectstore/troubles.ts";

const at = (url: string) => ({ url, profile: undefined, bufferBytes: undefined, output: "table" as const });
const timeOut = (store: string) => storeTrouble("store-timeout", { store, operation: "get", key: "a", detail: "no response" });
const failWith = (error: unknown) => withBackup(at("s3://vault/a"), () => Promise.reject(error)).catch(keepTrouble);

test("a folder that is missing is called the backup", async () => {
  const url = `file:${import.meta.dir}/missing`;
  await expect(withBackup(at(url), ({ openBackup }) => openBackup(true))).rejects.toMatchObject({
    message: expect.stringContaining(`the backup ${url} has no such bucket`),
    remedy: expect.not.stringContaining("object.store"),
  });
});

test("only the troubles of the backup's store are corrected, whatever their words", async () => {
  const reworded = Object.assign(timeOut("s3://vault/a (endpoint)"), { message: "no response from object.store" });
  expect((await failWith(reworded)).message).toBe("no response from the backup");
  expect((await failWith(adviseOnDirectFailure(reworded))).message).toBe("no response from the backup");
  const ofCluster = timeOut("s3://vault/ab (endpoint)");
  expect(await failWith(ofCluster)).toBe(ofCluster);
});
