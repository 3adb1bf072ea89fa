// Watches: src/schema/protobuf test/support/protobuf
/** Weir's compiler and printer of .proto files against protoc. WEIR_PROTOC_SEED chooses other random schemas. */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { clone, createFileRegistry, fromBinary, toBinary } from "@bufbuild/protobuf";
import { embedFileDesc, fileDesc } from "@bufbuild/protobuf/codegenv2";
import { type FileDescriptorProto, FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { BUILT_IN_NAMES } from "../../../src/schema/protobuf/link/built-in-files.ts";
import { protobufFormat } from "../../../src/schema/protobuf/protobuf-format.ts";
import { type ReferencedSchema, SchemaError, type SchemaForm } from "../../../src/schema/schema.ts";
import { python, whyNoPythonClient } from "../../support/installed-tools.ts";
import { INVALID, toSample, VALID } from "../../support/protobuf/corpus.ts";
import { describeWith, findSitePackages, runProtoc, type Sample, whyNoProtoc } from "../../support/protobuf/protoc.ts";
import { makeRandomSchema, mutateText } from "../../support/protobuf/random-schemas.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";

const SEED = Number(process.env.WEIR_PROTOC_SEED ?? 1);
const TIMEOUT_MS = 120_000;
const withProtoc = testIf(whyNoProtoc() === undefined, whyNoProtoc() ?? "");

const toBase64 = (file: FileDescriptorProto) => Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString("base64");
const fromBase64 = (text: string) => fromBinary(FileDescriptorProtoSchema, Buffer.from(text, "base64"));

function print(text: string, references: readonly ReferencedSchema[], form: SchemaForm): string {
  return protobufFormat.print(protobufFormat.parse(text, references), form);
}

/** As the JavaScript serializer sends it: embedded by the code generator, and loaded again. */
function toJavaScriptDescriptor(file: FileDescriptorProto, files: FileDescriptorProto[]): string {
  const registry = createFileRegistry({ $typeName: "google.protobuf.FileDescriptorSet", file: files });
  const imports = file.dependency.map((name) => registry.getFile(name)!);
  return toBase64(fileDesc(embedFileDesc(file).base64(), imports).proto);
}

/** Both ways: from the text to protoc's descriptor, and from that descriptor through Weir's text back to it. */
async function expectSameDescriptors(samples: readonly Sample[], withClients: boolean): Promise<void> {
  const originals = await runProtoc(samples, withClients);
  const printed = samples.map(({ text, references }, index) => {
    const original = originals[index]!;
    if (original.errors !== undefined) throw new Error(`protoc refuses this:\n${text}\n${original.errors}`);
    const describe = describeWith(original.files);
    const expected = describe(original.file);
    const schema = protobufFormat.parse(text, references);
    expect(describe(fromBase64(toBase64(schema.file.proto))), text).toEqual(expected);
    const canonical = print(toBase64(original.file), references, "short-maps");
    expect(protobufFormat.print(schema, "short-maps"), text).toBe(canonical);
    // Generated code lacks the options of RETENTION_SOURCE.
    if (withClients && !text.includes("declaration =")) {
      const sent = fromBase64(original.python!);
      expect(print(original.python!, references, "short-maps"), text).toBe(canonical);
      expect(print(toJavaScriptDescriptor(sent, original.files), references, "short-maps"), text).toBe(canonical);
    }
    return { text: canonical, references, describe, expected };
  });
  for (const [index, again] of (await runProtoc(printed)).entries()) {
    const { text, describe, expected } = printed[index]!;
    expect(again.errors ?? describe(again.file), text).toEqual(expected);
  }
}

withProtoc(
  "the corpus compiles to protoc's descriptors, and is printed back to them",
  () => expectSameDescriptors(VALID.map(toSample), true),
  TIMEOUT_MS,
);

withProtoc(
  "300 random schemas compile to protoc's descriptors, and are printed back to them",
  async () => {
    const samples = Array.from({ length: 300 }, (_, index) => makeRandomSchema(SEED * 1000 + index));
    await expectSameDescriptors(samples, true);
    const normalized = samples.map(({ text, references }) => ({ text: print(text, references, "normalized"), references }));
    expect((await runProtoc(normalized)).flatMap(({ errors }) => errors ?? [])).toEqual([]);
  },
  TIMEOUT_MS,
);

withProtoc(
  "the .proto files of Google's packages compile to protoc's descriptors, and are printed back to them",
  async () => {
    const files = [findSitePackages(), join(findSitePackages(), "grpc_tools", "_proto")].flatMap((cwd) =>
      [...new Bun.Glob("google/**/*.proto").scanSync({ cwd })].map((name) => ({ name, text: readFileSync(join(cwd, name), "utf8") })),
    );
    const listImports = (text: string): ReferencedSchema[] =>
      files
        .filter(({ name }) => !name.startsWith("google/protobuf/") && text.includes(`import "${name}"`))
        .flatMap((file) => [...listImports(file.text), file]);
    expect(files.length).toBeGreaterThan(70);
    await expectSameDescriptors(
      files.map(({ text }) => ({ text, references: [...new Set(listImports(text))] })),
      false,
    );
  },
  TIMEOUT_MS,
);

withProtoc(
  "protoc refuses each invalid schema of the corpus",
  async () => {
    const results = await runProtoc(INVALID.map(([text]) => toSample(text)));
    expect(INVALID.filter((_, index) => results[index]!.errors === undefined)).toEqual([]);
  },
  TIMEOUT_MS,
);

withProtoc(
  "2,000 mutated schemas are accepted or refused as by protoc",
  async () => {
    const random = new SeededRandom(SEED);
    const samples = Array.from({ length: 2000 }, (_, index) => {
      const { text, references } =
        index % 2 === 0 ? makeRandomSchema(SEED * 10_000 + index) : toSample(VALID[random.nextInt(VALID.length)]!);
      return { text: mutateText(text, random), references };
    });
    const results = await runProtoc(samples);
    const differences = samples.flatMap(({ text, references }, index) => {
      const result = results[index]!;
      let ours: string;
      try {
        ours = toBase64(protobufFormat.parse(text, references).file.proto);
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error;
        // src/schema/protobuf/README.md lists this difference.
        const isListed = error.message.includes("not UTF-8");
        return result.errors !== undefined || isListed ? [] : `${text}\nOnly Weir refuses: ${error.message}`;
      }
      if (result.errors !== undefined) return `${text}\nOnly protoc refuses: ${result.errors}`;
      return toBase64(protobufFormat.parse(toBase64(result.file), references).file.proto) === ours
        ? []
        : `${text}\nThe descriptors differ.`;
    });
    expect(differences).toEqual([]);
    const refused = results.filter(({ errors }) => errors !== undefined).length;
    console.log(`protoc refused ${refused} of ${samples.length} mutated schemas`);
    expect(Math.min(refused, samples.length - refused)).toBeGreaterThan(300);
  },
  TIMEOUT_MS,
);

/** Options of the file name only the packages of generated code. */
function describeBuiltIn(name: string, expected: FileDescriptorProto): [string, string] {
  const { file } = protobufFormat.parse(`import "${name}";`, []);
  const [ours, theirs] = [file.imports[0]!.proto, expected].map((proto) => {
    const copy = clone(FileDescriptorProtoSchema, proto);
    copy.options = undefined;
    return print(toBase64(copy), [], "canonical");
  });
  return [ours!, theirs!];
}

withProtoc("the built-in files of google/type are those of googleapis-common-protos", async () => {
  const names = [...new Bun.Glob("google/type/*.proto").scanSync({ cwd: findSitePackages() })].sort();
  expect(BUILT_IN_NAMES.filter((name) => name.startsWith("google/type/")).sort()).toEqual(names);
  const [result] = await runProtoc([{ text: names.map((name) => `import "${name}";`).join(""), references: [] }]);
  if (result!.errors !== undefined) throw new Error(result!.errors);
  for (const name of names) {
    const [ours, theirs] = describeBuiltIn(name, result!.files.find((file) => file.name === name)!);
    expect(ours).toBe(theirs);
  }
});

const whyNoClient = whyNoPythonClient("confluent-kafka");
testIf(whyNoClient === undefined, whyNoClient ?? "")("the built-in files of confluent/ are those of the Python client", () => {
  const folder = join(findSitePackages(join(repositoryRoot, "build", "venv")), "confluent_kafka", "schema_registry");
  const modules = [...new Bun.Glob("confluent/**/*_pb2.py").scanSync({ cwd: folder })].sort();
  const names = modules.map((module) => module.replace("_pb2.py", ".proto"));
  expect(BUILT_IN_NAMES.filter((name) => name.startsWith("confluent/")).sort()).toEqual(names);
  for (const [index, module] of modules.entries()) {
    const literal = /AddSerializedFile\(\s*(b'.*')\s*\)/.exec(readFileSync(join(folder, module), "utf8"))![1]!;
    const { stdout } = Bun.spawnSync([python, "-c", "import ast, sys; sys.stdout.buffer.write(ast.literal_eval(sys.argv[1]))", literal]);
    const [ours, theirs] = describeBuiltIn(names[index]!, fromBinary(FileDescriptorProtoSchema, stdout));
    expect(ours).toBe(theirs);
  }
});
