// Watches: native/src src/partition/batch src/protocol/compression.ts src/api/produce/content-codecs.ts src/client/consumer.ts
/** Whatever Produce accepts, Java, librdkafka and Weir's commands read. The payloads come from the options of each codec's own library. */
import { expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { constants, gzipSync } from "node:zlib";
import { listBatches } from "../../../src/client/consumer.ts";
import { setInt16 } from "../../../src/protocol/big-endian.ts";
import { Codec } from "../../../src/protocol/compression.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { ATTRIBUTES_AT } from "../../../src/protocol/record-batch.ts";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { setConfigs } from "../../conformance/kafka/admin/config-requests.ts";
import { findKafkaJars, runJava } from "../../conformance/kafka/protocol-oracle/kafka-jars.ts";
import { hasKafkaTools, kafkaToolScript } from "../../conformance/support/clients.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { KafkaProxy } from "../../support/kafka-proxy.ts";
import { createTopicRaw, fetchRequest, fetchVersion, produceBatch, produceValues } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const HEADER_BYTES = 61;
const TOPIC_RESOURCE = 2;
/** About 330 kB, so that a payload has several blocks, and later ones can refer to earlier ones. */
const VALUES = Array.from({ length: 600 }, (_, index) => `${index} ${`${Bun.hash(`${index % 97}`)} is a number, `.repeat(16)}`);
const KEYS = VALUES.map((_, index) => `key-${index}`);
const CONTENT = encodeBatch({ values: VALUES, keys: KEYS }).subarray(HEADER_BYTES);
const HALVES = [CONTENT.subarray(0, 100_000), CONTENT.subarray(100_000)];
const SKIPPABLE = Buffer.from([0x50, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 1, 2]);

interface Form {
  readonly name: string;
  readonly codec: number;
  readonly payload: Uint8Array;
  readonly fate: "kept" | "rewritten" | "rejected";
}

type Forms = Readonly<Record<string, Uint8Array>>;

function listForms(codec: keyof typeof Codec, fates: Partial<Record<Form["fate"], Forms>>): Form[] {
  return Object.entries(fates).flatMap(([fate, forms]) =>
    Object.entries(forms).map(([name, payload]) => ({
      name: `${codec} ${name}`,
      codec: Codec[codec],
      payload,
      fate: fate as Form["fate"],
    })),
  );
}

/** Compresses a file, or else `stdin`, whose size the program does not know. */
function pack(program: string, options: string, input: string | Uint8Array): Buffer {
  const command = [program, "-c", ...options.split(" ")];
  const result = typeof input === "string" ? Bun.spawnSync([...command, input]) : Bun.spawnSync(command, { stdin: input });
  if (result.exitCode !== 0) throw new Error(`${command.join(" ")}: ${result.stderr}`);
  return result.stdout;
}

const packAll = (program: string, options: readonly string[], input: string | Uint8Array): Forms =>
  Object.fromEntries(options.map((each) => [each, pack(program, each, input)]));

function listLz4(file: string): Form[] {
  const plain = pack("lz4", "-B4 --no-frame-crc", file);
  const emptyBlock = Buffer.from([1, 0, 0, 0, 0]);
  return listForms("lz4", {
    kept: packAll(
      "lz4",
      ["-B4 --no-frame-crc", "-B4", "-B5", "-B6", "-B7", "-B4 -BX", "-B1000", "-12", "--fast=50", "--content-size"],
      file,
    ),
    rewritten: {
      ...packAll("lz4", ["-B4 -BD --no-frame-crc", "-B4 -BD -BX --content-size", "-B5 -BD -9", "-B1000 -BD"], file),
      "with bytes after the frame": Buffer.concat([plain, SKIPPABLE]),
      "with an empty block": Buffer.concat([plain.subarray(0, 7), emptyBlock, plain.subarray(7)]),
      "with an empty stored block as its end": Buffer.concat([plain.subarray(0, -1), Buffer.from([0x80])]),
    },
    rejected: {
      "legacy format": pack("lz4", "-l", file),
      "in two frames": Buffer.concat(HALVES.map((half) => pack("lz4", "-1", half))),
      "with a dictionary": pack("lz4", `-D ${file}`, file),
    },
  });
}

function listZstd(file: string): Form[] {
  const plain = pack("zstd", "-3", file);
  return listForms("zstd", {
    kept: {
      ...packAll("zstd", ["-1", "-19", "--fast=20", "--no-check", "--no-content-size", "--zstd=wlog=10"], file),
      ...packAll("zstd", ["-3", "--long=27", "--rsyncable", "--target-compressed-block-size=1400"], CONTENT),
    },
    rewritten: {
      "in two frames": Buffer.concat(HALVES.map((half) => pack("zstd", "-3", half))),
      "after a skippable frame": Buffer.concat([SKIPPABLE, plain]),
      "before a skippable frame": Buffer.concat([plain, SKIPPABLE]),
    },
    rejected: { "--long=28": pack("zstd", "--long=28", CONTENT), "with a dictionary": pack("zstd", `-D ${file}`, CONTENT) },
  });
}

function listGzip(file: string): Form[] {
  const strategies = [constants.Z_FILTERED, constants.Z_HUFFMAN_ONLY, constants.Z_RLE, constants.Z_FIXED];
  const options = [{ level: 0 }, { level: 9 }, { windowBits: 9, memLevel: 1 }, ...strategies.map((strategy) => ({ strategy }))];
  return listForms("gzip", {
    kept: {
      ...Object.fromEntries(options.map((each) => [JSON.stringify(each), gzipSync(CONTENT, each)])),
      ...packAll("gzip", ["-n -1", "-n --rsyncable"], file),
    },
    rewritten: {
      "with a file name": pack("gzip", "-N", file),
      "in two members": Buffer.concat(HALVES.map((half) => gzipSync(half))),
      "with padding": Buffer.concat([gzipSync(CONTENT), Buffer.alloc(9)]),
    },
  });
}

function listSnappy(file: string): Form[] {
  const jars = findKafkaJars();
  if ("missing" in jars) throw new Error(jars.missing);
  const sizes = ["0", "1024", "32768", "1048576"];
  runJava(jars, "SnappyFrames.java", [file, ...sizes]);
  const framed = readFileSync(`${file}.32768`);
  return listForms("snappy", {
    kept: Object.fromEntries(sizes.map((size) => [`with blocks of ${size}`, readFileSync(`${file}.${size}`)])),
    rewritten: {
      "with version 0": Buffer.from(framed).fill(0, 8, 16),
      "with an empty block": Buffer.concat([framed, Buffer.from([0, 0, 0, 1, 0])]),
    },
  });
}

async function store(connection: KafkaConnection, { codec, payload }: Form): Promise<Form["fate"]> {
  const batch = encodeBatch({ values: VALUES, attributes: codec, compress: () => payload });
  const { errorCode, baseOffset } = await produceBatch(connection, "forms", 0, batch);
  if (errorCode !== 0) return "rejected";
  const { responses } = await connection.request(fetchApi, fetchVersion, fetchRequest("forms", 0, baseOffset));
  const stored = responses[0]!.partitions[0]!.records as Uint8Array;
  return Buffer.compare(stored.subarray(HEADER_BYTES), payload) === 0 ? "kept" : "rewritten";
}

const consumeArguments = (server: string) => `consume forms --bootstrap-server ${server} --from beginning --until-end --format value`;
const consume = (server: string) => runTool([weirExecutable, ...consumeArguments(server).split(" ")]);

/** All batches have the same keys, so only the records of the last one remain. */
async function compact(connection: KafkaConnection, server: string): Promise<void> {
  const settings = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "100", "max.compaction.lag.ms": "100" };
  expect(await setConfigs(connection, TOPIC_RESOURCE, "forms", settings)).toBe(0);
  const isCompacted = async () => (await consume(server)).stdout === `${VALUES.join("\n")}\n`;
  await waitUntil("log compaction has read all batches", isCompacted, { everyMs: 500 });
}

const hasPrograms = hasWeir && hasKafkaTools && ["kcat", "lz4", "zstd", "gzip"].every((name) => hasTool(name));

testIf(hasPrograms, "needs dist/weir, Kafka's tools, kcat, lz4, zstd and gzip")(
  "Java, librdkafka, weir consume and log compaction read every compressed form that Produce accepts, and the usual forms are stored unchanged",
  async () => {
    using folder = new TemporaryFolder("compressed-forms");
    const file = join(folder.path, "content");
    writeFileSync(file, CONTENT);
    const forms = [listLz4, listZstd, listGzip, listSnappy].flatMap((list) => list(file));
    const weir = await WeirProcess.start({
      folder: folder.path,
      settings: { "log.retention.ms": "-1", "log.cleaner.backoff.ms": "200", "upload.interval.ms": "200" },
    });
    try {
      using connection = await KafkaConnection.open(weir.kafkaPort);
      await createTopicRaw(connection, "forms");
      const fates: Record<string, Form["fate"]> = {};
      for (const form of forms) fates[form.name] = await store(connection, form);
      expect(fates).toEqual(Object.fromEntries(forms.map(({ name, fate }) => [name, fate])));

      const batchCount = forms.filter(({ fate }) => fate !== "rejected").length;
      const [server, count] = [`127.0.0.1:${weir.kafkaPort}`, batchCount * VALUES.length];
      const readers = {
        java: [kafkaToolScript, `console-consumer --bootstrap-server ${server} --topic forms --from-beginning --max-messages ${count}`],
        librdkafka: ["kcat", `-C -b ${server} -t forms -e -q -X check.crcs=true`],
        weir: [weirExecutable, consumeArguments(server)],
      } as const;
      const expected = `${VALUES.join("\n")}\n`.repeat(batchCount);
      for (const [reader, [program, args]] of Object.entries(readers)) {
        const { stdout, stderr } = await runTool([program, ...args.split(" ")], { timeoutMs: 120_000 });
        const found = { reader, count: stdout.split("\n").length - 1, failure: stdout === expected ? undefined : stderr.slice(0, 2000) };
        expect(found).toEqual({ reader, count, failure: undefined });
      }
      await compact(connection, server);
      console.log(`${forms.length} forms, of which ${batchCount} were stored`);
    } finally {
      await weir.kill();
    }
  },
  600_000,
);

testIf(hasWeir, "needs dist/weir")(
  "weir consume prints the records before a batch that cannot be decoded, and names that batch",
  async () => {
    using folder = new TemporaryFolder("damaged-batch");
    const weir = await WeirProcess.start({ folder: folder.path, settings: { "log.retention.ms": "-1" } });
    try {
      using connection = await KafkaConnection.open(weir.kafkaPort);
      await createTopicRaw(connection, "forms");
      for (const value of ["first", "other"]) await produceValues(connection, "forms", 0, [value]);
      using proxy = new KafkaProxy(weir.kafkaPort);
      proxy.on(fetchApi, async ({ forward }) => {
        const response = await forward();
        const records = response.responses[0]!.partitions[0]!.records as Uint8Array;
        // The last batch claims a codec that its records do not have.
        const last = listBatches({ records, abortedTransactions: null }).at(-1)!;
        setInt16(last.bytes, ATTRIBUTES_AT, Codec.lz4);
        return response;
      });
      expect(await consume(proxy.bootstrap)).toMatchObject({
        exitCode: 1,
        stdout: "first\n",
        stderr: expect.stringMatching(/the batch at offset 1 in partition 0 of forms cannot be decoded: .*from offset 2/s),
      });
    } finally {
      await weir.kill();
    }
  },
);
