/** Commands that are typed wrongly, get odd input, or cannot write. None of them may lose or change data without a word. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const TIMEOUT_MS = 300_000;
const folder = new TemporaryFolder("cli-mistakes");
let weir: WeirProcess;
const testWeir = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing, test.concurrent)(name, body, TIMEOUT_MS);

beforeAll(async () => {
  const settings = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "console.access": "open",
    "log.retention.hours": "48",
  };
  if (hasWeir) weir = await WeirProcess.start({ folder: folder.path, settings });
}, TIMEOUT_MS);
afterAll(async () => {
  if (hasWeir) await weir.kill();
  folder[Symbol.dispose]();
});

/** In the script, `weir` is the executable with the broker's address, and `$WEIR` is the executable alone. */
const shell = (script: string) =>
  runTool(["bash", "-o", "pipefail", "-c", `weir() { "$WEIR" "$@" --bootstrap-server ${weir.bootstrap}; }; ${script}`], {
    cwd: folder.path,
    environment: { WEIR: weirExecutable },
    timeoutMs: TIMEOUT_MS,
  });

async function succeed(script: string): Promise<string> {
  const result = await shell(`set -e; ${script}`);
  expect(result).toMatchObject({ exitCode: 0, stderr: "" });
  return result.stdout;
}

const ending = (exitCode: number, words: string) => ({ exitCode, stderr: expect.stringContaining(words) });
const readAll = (topic: string) => `weir consume ${topic} --from beginning --until-end`;

testWeir("a command whose output cannot be written fails, and only a closed pipe is quiet", async () => {
  await succeed("seq 100000 | weir produce full");
  for (const command of [readAll("full"), "weir topic list", '"$WEIR" version', '"$WEIR" --help'])
    expect(await shell(`${command} >/dev/full`)).toMatchObject(ending(1, "no space left on device"));
  expect(await shell(`trap '' XFSZ; ulimit -f 4096; head -c 4194000 /dev/zero >cut; ${readAll("full")} >>cut`)).toMatchObject(
    ending(1, "(output-failed)"),
  );
  expect(await succeed(`${readAll("full")} | head -1`)).toBe("1\n");
});

testWeir("a share consumer that cannot print fails, and uses up a delivery of one record only", async () => {
  await succeed("seq 3 | weir produce jobs; weir config set group workers share.auto.offset.reset=earliest");
  const consume = "weir consume jobs --share-group workers --max-messages 3 --format json";
  expect(await shell(`${consume} >/dev/full`)).toMatchObject(ending(1, "(output-failed)"));
  expect((await succeed(consume)).match(/(?<="deliveryCount":)\d/g)).toEqual(["2", "1", "1"]);
});

testWeir("a share consumer with a closed stdout takes no record, and one that writes to /dev/null does", async () => {
  await succeed("seq 2 | weir produce unseen; weir config set group blind share.auto.offset.reset=earliest");
  const consume = "weir consume unseen --share-group blind --max-messages 1 --format json";
  expect(await shell(`${consume} >&-`)).toMatchObject(ending(2, "stdout is closed"));
  expect(JSON.parse(await succeed(`${consume} >/dev/null; ${consume}`))).toMatchObject({ value: "2" });
});

testWeir("bytes that are not UTF-8 are printed raw, and as base64 in JSON", async () => {
  await succeed(String.raw`printf '\xff\xfe:\x80\x00x\nk:text\n' >bytes; weir produce bytes --key-separator : <bytes`);
  await succeed(`${readAll("bytes")} --format key-value --key-separator : | cmp - bytes`);
  const [binary, text] = (await succeed(`${readAll("bytes")} --format json`)).split("\n");
  expect(JSON.parse(binary!)).toMatchObject({ keyBase64: "//4=", valueBase64: "gAB4" });
  expect(text).not.toContain("Base64");
});

testWeir("a reset takes no time for an offset, knows the calendar, and prints the time that it understood", async () => {
  await succeed("seq 3 | weir produce times");
  const offsets = [{ topic: "times", partition: 0, offset: "1" }];
  const headers = { "content-type": "application/json" };
  const committed = await fetch(`http://${weir.host}:${weir.httpPort}/api/v1/groups/readers/offsets`, {
    method: "PUT",
    headers,
    body: JSON.stringify({ offsets }),
  });
  expect(committed.ok).toBe(true);
  expect(await shell("weir group reset readers --to 1798300000000")).toMatchObject(
    ending(2, "write @1798300000000 for 2026-12-26T15:46:40Z"),
  );
  expect(await shell("weir group reset readers --to 2026-02-30")).toMatchObject(ending(2, "no day 2026-02-30"));
  expect(await shell("weir consume times --from 1798300000000 --until-end")).toMatchObject(ending(2, "write @1798300000000"));
  expect(await succeed("weir group reset readers --to 99 --dry-run")).toContain("1 of 1 partitions lack offset 99");
  expect(await succeed("TZ=Asia/Tokyo weir group reset readers --to '2020-05-01 12:00'")).toMatch(
    /^reset group readers to 2020-05-01T03:00:00Z\n.*\ntimes +0 +1 +0\n$/,
  );
  expect(await shell("weir group delete nobody readers")).toMatchObject({
    ...ending(1, "group nobody"),
    stdout: "deleted group readers\n",
  });
});

testWeir("text with a byte order mark or in UTF-16 is stored as UTF-8, unless it is raw", async () => {
  const produce = "weir produce marks --key-separator :";
  await succeed(String.raw`printf '\xef\xbb\xbfa:1\r\n\r\n' | ${produce}; printf '\xff\xfeb\0:\0\xfc\0\r\0\n\0' | ${produce}`);
  await succeed(String.raw`printf '\xef\xbb\xbfc:3\r\n' | ${produce} --raw`);
  expect(await succeed(`${readAll("marks")} --format key-value`)).toBe("a\t1\nb\tü\n\uFEFFc\t3\r\n");
});

testWeir("a line that cannot be stored is named, with the number of records that are", async () => {
  expect(await shell(String.raw`printf 'a:1\nb:2\nc\nd:4\n' | weir produce lines --key-separator :`)).toMatchObject(
    ending(2, "line 3: it has no key separator; 2 records were stored"),
  );
  expect(await shell("{ echo 5; head -c 2000000 /dev/zero; echo; echo 7; } | weir produce lines")).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/^weir: line 2: .*; 1 record was stored .*\(message-too-large\)\n$/),
  });
  expect(await succeed(readAll("lines"))).toBe("1\n2\n5\n");
  expect(await shell("weir produce lines </")).toMatchObject(ending(1, "(input-failed)"));
});

testWeir("a deletion of several topics reports each of them", async () => {
  await succeed("weir topic create one; weir topic create two");
  expect(await shell("weir topic delete one missing")).toMatchObject({
    ...ending(1, "topic missing was not deleted"),
    stdout: "deleted topic one\n",
  });
  const { stdout } = await shell("weir topic delete missing two --output json");
  expect(JSON.parse(stdout)).toMatchObject({ deleted: ["two"], failed: [{ name: "missing", code: "unknown-topic-or-partition" }] });
});

testWeir("settings take units, and a change that deletes records says how many", async () => {
  await succeed("weir topic create kept --config 'retention.ms=3 days'; seq 40 | weir produce kept");
  expect(await succeed("weir config set topic kept retention.bytes=1GiB")).toBe("topic kept: retention.bytes = 1073741824\n");
  const dryRun = (change: string) => shell(`weir config set ${change} --dry-run`);
  expect(await dryRun("topic kept retention.ms=0")).toMatchObject(ending(0, "would delete about 40 of the 40 records of topic kept"));
  expect(await dryRun("topic kept retention.bytes=0")).toMatchObject(ending(0, "about 40 of the 40"));
  expect(await dryRun("broker all log.cleanup.policy=compact")).toMatchObject(ending(0, "only the newest record of each key"));
  expect(await dryRun("topic kept retention.ms=1M")).toMatchObject(ending(1, "write min for minutes"));
  expect(await shell("weir config set topic kept retention.ms=30")).toMatchObject(ending(1, "30ms if milliseconds are meant"));
  const old = JSON.stringify({ value: "v", timestamp: Date.now() - 100 * 3_600_000 });
  await succeed("weir topic create aged --config retention.ms=-1");
  await fetch(`http://${weir.host}:${weir.httpPort}/api/v1/topics/aged/records`, {
    method: "POST",
    headers: { "content-type": "application/x-ndjson" },
    body: old,
  });
  expect(await shell("weir config unset topic aged retention.ms")).toMatchObject(ending(0, "will delete about 1 of the 1 records"));
  expect(await succeed("weir config describe topic kept")).toMatch(/retention\.ms +259200000/);
});

testWeir("a mistyped key is not reported as changed, and an option without effect causes a warning", async () => {
  await succeed("weir topic create typed");
  expect(await shell("weir config unset topic typed retension.ms")).toMatchObject(ending(2, "did you mean retention.ms?"));
  expect(await shell("weir config set broker all log.retension.ms=1")).toMatchObject(ending(2, "did you mean log.retention.ms?"));
  expect(await shell(`${readAll("typed")} --from latest`)).toMatchObject(ending(2, "--from takes one value"));
  expect(await shell(`${readAll("typed")} --key-separator :`)).toMatchObject(ending(0, "no effect without --format key-value"));
});

testWeir("ACLs are removed only for the operation that is named", async () => {
  const added = await succeed("weir acl add --topic permissions --allow-principal User:a --operation Read --operation Write --output json");
  expect(JSON.parse(added).acls).toHaveLength(2);
  await succeed("weir acl remove --topic permissions --operation Write");
  expect(JSON.parse(await succeed("weir acl list --topic permissions --output json")).acls).toMatchObject([{ operation: "READ" }]);
});

testWeir("bootstrap.servers may name a listener", async () => {
  const list = (protocol: string) =>
    `echo bootstrap.servers=${protocol}://${weir.bootstrap} >client; "$WEIR" topic list --command-config client`;
  await succeed(list("PLAINTEXT"));
  expect(await shell(list("SASL_PLAINTEXT"))).toMatchObject(ending(0, "security.protocol is PLAINTEXT"));
});
