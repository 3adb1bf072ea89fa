/** `weir schema`, and `weir produce` and `weir consume` with schemas, on the executable. */
import { afterAll, beforeAll, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TestAuthority } from "../../support/certificates.ts";
import { OLDER_VERSIONS, OlderRegistry } from "../../support/older-registry.ts";
import { passwordOf, ROOT, SecuredBroker } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, type ToolResult, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const test = testIf(hasWeir, weirMissing);
const TIMEOUT_MS = 300_000;

type Verb = (words: string, stdin?: string) => Promise<ToolResult>;

const FILES = {
  "money.avsc": '{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]}',
  "order.avsc": '{"type":"record","name":"Order","fields":[{"name":"id","type":"string"},{"name":"price","type":"Money"}]}',
  "money.proto": 'syntax = "proto3";\nmessage Money { int64 cents = 1; }\n',
  "order.proto": 'syntax = "proto3";\nimport "money.proto";\nmessage Other {}\nmessage Order { string id = 1; Money price = 2; }\n',
  "money.json": '{"type":"object","properties":{"cents":{"type":"integer"}}}',
  "order.json": '{"type":"object","properties":{"id":{"type":"string"},"price":{"$ref":"money.json"}}}',
};
const FORMATS = [
  { extension: "avsc", name: "Money", cents: "9223372036854775807", more: "" },
  { extension: "proto", name: "money.proto", cents: '"9223372036854775807"', more: " --value-message Order" },
  { extension: "json", name: "money.json", cents: "9223372036854775807", more: "" },
];

let folder: TemporaryFolder;
let plain: WeirProcess;
let secured: SecuredBroker;

const save = (name: string, text: string): void => writeFileSync(join(folder.path, name), text);
const startPlain = (at: TemporaryFolder) =>
  WeirProcess.start({ folder: at.path, settings: { wal: `file:${join(at.path, "wal")}?size=64MiB` } });
const toVerb =
  (getOptions: () => string): Verb =>
  (words, stdin = "") =>
    runTool([weirExecutable, ...`${words} ${getOptions()}`.split(" ")], { cwd: folder.path, stdin, timeoutMs: 60_000 });
const onPlain = toVerb(() => `--bootstrap-server ${plain.bootstrap}`);
const asUser = (user: string): Verb => toVerb(() => `--bootstrap-server ${secured.weir.bootstrap} --command-config ${user}.properties`);

async function must(running: Promise<ToolResult>): Promise<string> {
  const { exitCode, stdout, stderr } = await running;
  expect({ exitCode, stderr: stderr.replace(/^weir: .*: \d+ of \d+\n/gm, "") }).toEqual({ exitCode: 0, stderr: "" });
  return stdout;
}

const readJson = async (weir: WeirProcess, path: string): Promise<unknown> =>
  (await fetch(`http://${weir.host}:${weir.httpPort}/registry${path}`)).json();

beforeAll(async () => {
  if (!hasWeir) return;
  folder = new TemporaryFolder("schema-commands");
  [plain, secured] = [await startPlain(folder), await SecuredBroker.start(["guest"])];
  for (const [name, text] of Object.entries(FILES)) save(name, text);
  for (const user of [ROOT, "guest"]) {
    save(
      `${user}.properties`,
      `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=${user}\nsasl.password=${passwordOf(user)}\n`,
    );
  }
}, TIMEOUT_MS);

afterAll(async () => {
  await plain?.kill();
  await secured?.[Symbol.asyncDispose]();
  folder?.[Symbol.dispose]();
});

for (const [listener, weir] of [
  ["plain", onPlain],
  ["SASL", asUser(ROOT)],
] as const) {
  test(
    `records of all three formats with references are produced and consumed on a ${listener} listener`,
    async () => {
      for (const { extension, name, cents, more } of FORMATS) {
        const lines = `{"id":"ü","price":{"cents":${cents}}}\n`;
        await must(weir(`schema register money-${extension} money.${extension}`));
        const produce = `produce ${extension} --value-schema-file order.${extension} --value-reference ${name}=money-${extension}:1${more}`;
        const refused = await weir(produce, `${lines}\n{"id":"x","price":{"cents":true}}\n${lines}`);
        expect([refused.exitCode, refused.stderr]).toEqual([
          1,
          expect.stringMatching(/^weir: line 3: the value .*price.cents.*\(invalid-record\)\n$/),
        ]);
        await must(weir(`produce ${extension} --value-schema ${extension}-value:1${more}`, lines));
        expect(await must(weir(`consume ${extension} --from beginning --until-end --decode`))).toBe(lines + lines);
      }
    },
    TIMEOUT_MS,
  );
}

test(
  "consume decodes on a terminal and by its flag, and shows other records raw with one warning",
  async () => {
    const { id } = JSON.parse(await must(onPlain("schema register mixed-key --output json", FILES["money.avsc"])));
    await must(
      onPlain(`produce mixed --key-schema mixed-key --value-schema-id ${id} --key-separator :`, '{"cents":1}:{"cents":2}\n{"cents":1}:\n'),
    );
    await must(onPlain("produce mixed", "text\n\0\0\0\x7f\x7fa\n\0\0\0\x7f\x7fb\n"));
    const rest = "\ntext\n\0\0\0\x7f\x7fa\n\0\0\0\x7f\x7fb\n";
    const consume = "consume mixed --from beginning --until-end";
    expect(await must(onPlain(consume))).toBe(`\0\0\0\0${String.fromCharCode(id)}\x04\n${rest}`);
    const decoded = await onPlain(`${consume} --decode`);
    expect(decoded).toEqual({
      exitCode: 0,
      stdout: `{"cents":2}\n${rest}`,
      stderr: expect.stringMatching(/^weir: warning: .*offset 3: schema 32639.*\n$/),
    });
    const first = JSON.parse(
      await must(onPlain(`${consume} --max-messages 1 --format json --schema-registry http://${plain.host}:${plain.httpPort}/registry`)),
    );
    expect(first).toMatchObject({ offset: 0, key: { cents: 1 }, value: { cents: 2 }, valueSchema: { id, type: "AVRO" }, headers: [] });

    const shown = Promise.withResolvers<string>();
    let text = "";
    const child = Bun.spawn([weirExecutable, ...`${consume} --max-messages 1 --bootstrap-server ${plain.bootstrap}`.split(" ")], {
      terminal: {
        data: (_, bytes) => {
          text += Buffer.from(bytes).toString();
          if (text.includes("\n")) shown.resolve(text);
        },
      },
    });
    expect([await shown.promise, await child.exited]).toEqual(['{"cents":2}\r\n', 0]);
    child.terminal?.close();

    await must(onPlain("config set group workers share.auto.offset.reset=earliest"));
    expect(await must(onPlain("consume mixed --share-group workers --max-messages 2 --format key-value --decode"))).toBe(
      '{"cents":1}\t{"cents":2}\n{"cents":1}\t\n',
    );
  },
  TIMEOUT_MS,
);

test(
  "a subject is checked, compared, configured and deleted",
  async () => {
    const changed = FILES["money.avsc"].replace("]", ',{"name":"unit","type":"string"}]');
    await must(onPlain("schema register life money.avsc"));
    for (const verb of ["check", "register"]) {
      const refused = await onPlain(`schema ${verb} life`, changed);
      expect([refused.exitCode, refused.stdout]).toEqual([1, expect.stringMatching(/^path +Money.unit\nreason +\S.*\nremedy +\S/)]);
    }
    expect(await must(onPlain("schema config life --compatibility none"))).toMatch(/compatibilityLevel +NONE +false/);
    expect(await must(onPlain("schema config life --policy lenient"))).toMatch(/compatibilityPolicy +LENIENT +false/);
    await must(onPlain("schema register life", changed));
    expect(await must(onPlain("schema diff life"))).toMatch(/^--- life:1\n\+\+\+ life:2\n@@.*\n\+ +"name": "unit"/s);
    expect(await must(onPlain("schema diff life:1 --file -", await must(onPlain("schema show life:1 --schema-only"))))).toContain(
      "are the same",
    );
    expect(await onPlain("schema delete life:2 --permanent")).toMatchObject({
      exitCode: 2,
      stderr: expect.stringContaining("--accept-data-loss"),
    });
    expect(await readJson(plain, "/subjects/life/versions")).toEqual([1, 2]);
    await must(onPlain("schema delete life:2 --permanent --accept-data-loss"));
    await must(onPlain("schema delete life"));
    expect(JSON.parse(await must(onPlain("schema versions life --deleted --output json")))).toMatchObject([{ version: 1, deleted: true }]);
    expect(await asUser("guest")("schema register x money.avsc")).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining("'User:guest' may not register"),
    });

    expect((await onPlain("schema mode --set import")).stderr).toContain("Add --force");

    await must(onPlain("schema adopt --release"));
    expect((await onPlain("schema register life money.avsc")).exitCode).toBe(1);
    expect(await onPlain("schema adopt")).toMatchObject({ exitCode: 0, stderr: expect.stringContaining("stop the registry") });
    await must(onPlain("schema register life money.avsc"));
  },
  TIMEOUT_MS,
);

test(
  "register SUBJECT:VERSION starts no subject of that name",
  async () => {
    const refused = await onPlain("schema register numbered:2 money.avsc");
    expect(refused).toMatchObject({ exitCode: 2, stderr: expect.stringContaining("leave the version out") });
    expect(await readJson(plain, "/subjects")).not.toContain("numbered:2");
  },
  TIMEOUT_MS,
);

test(
  "control characters of a schema do not reach the terminal, also not in JSON output",
  async () => {
    const schema = JSON.stringify({ type: "object", title: "\x1b[2J\x9b2J" });
    await must(onPlain("schema register controls", schema));
    for (const verb of ["show controls", "diff controls --file money.json"])
      for (const output of ["table", "json"]) expect(await must(onPlain(`schema ${verb} --output ${output}`))).toMatch(/^[ -~\n]+$/);
    expect(JSON.parse(await must(onPlain("schema show controls --output json")))).toMatchObject({ schema });
  },
  TIMEOUT_MS,
);

test(
  "schemas of another Weir keep their ids, and a conflict changes nothing",
  async () => {
    await must(asUser(ROOT)("schema register :.eu:money money.proto"));
    await must(asUser(ROOT)("schema register gone", '"int"'));
    await must(asUser(ROOT)("schema delete gone"));
    using other = new TemporaryFolder("schema-import");
    await using target = await startPlain(other);
    const onTarget = toVerb(() => `--bootstrap-server ${target.bootstrap}`);
    const from = `${secured.url}/registry`;
    expect(await onTarget(`schema import --from ${from}`)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining("basic.auth.user.info"),
    });
    const command = `schema import --from ${from.replace("//", `//${ROOT}:${passwordOf(ROOT)}@`)}`;
    expect(await must(onTarget(`${command} --dry-run`))).toMatch(/^soft-delete +gone/m);
    expect(await readJson(target, "/subjects")).toEqual([]);
    expect(await must(onTarget(command))).toMatch(/^result +verified$/m);
    const original = await fetch(`${from}/schemas?deleted=true`, {
      headers: { authorization: `Basic ${btoa(`${ROOT}:${passwordOf(ROOT)}`)}` },
    });
    const copied = await readJson(target, "/schemas?deleted=true");
    expect(copied).toEqual(await original.json());
    expect(copied).toContainEqual(expect.objectContaining({ subject: "gone", deleted: true }));

    await must(onTarget("schema register mine", '"long"'));
    await must(onTarget("schema register both", '"float"'));
    await must(asUser(ROOT)("schema register both", '"double"'));
    await must(asUser(ROOT)("schema register :.eu:late", '"bytes"'));
    expect(await onTarget(command)).toMatchObject({
      exitCode: 1,
      stdout: expect.stringMatching(/^both .*the target has this version with the id/m),
    });
    expect(await readJson(target, "/subjects")).not.toContain(":.eu:late");
  },
  TIMEOUT_MS,
);

test(
  "schemas of an older registry keep their ids, over HTTPS with a token",
  async () => {
    const older = new OlderRegistry(OLDER_VERSIONS);
    const authority = new TestAuthority();
    await using server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      tls: authority.issue("registry"),
      fetch: async ({ method, url, headers }) => {
        if (headers.get("authorization") !== "Bearer t0ken") return new Response("no", { status: 401 });
        const { status, body } = await older.ask({ method, target: url });
        return new Response(body, { status });
      },
    });
    using other = new TemporaryFolder("schema-import");
    await using target = await startPlain(other);
    const onTarget = toVerb(() => `--bootstrap-server ${target.bootstrap}`);
    const url = `https://127.0.0.1:${server.port}`;
    expect(await onTarget(`schema import --from ${url}`)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining("ssl.truststore.location"),
    });
    save("ca.pem", authority.cert);
    save("older.properties", "bearer.auth.token=t0ken\nschema.registry.ssl.truststore.location=ca.pem\n");
    await must(onTarget(`schema import --from ${url} --from-config older.properties`));
    for (const { id, schema } of OLDER_VERSIONS) expect(await readJson(target, `/schemas/ids/${id}`)).toMatchObject({ schema });
    expect(await must(onTarget("schema list"))).toBe(
      await must(onTarget(`schema list --schema-registry ${url} --command-config older.properties`)),
    );
    await must(onTarget("produce pings", "\0\0\0\0\x0d\0\x08\x05\n"));
    expect(await must(onTarget("consume pings --from beginning --until-end --decode"))).toBe('{"n":5}\n');
  },
  TIMEOUT_MS,
);
