/**
 * Programs that read logs with gaps, one for each client library. Each takes the bootstrap address and any number of reads:
 *
 *   TOPIC,ISOLATION,offset|time,FROM,MAX_PARTITION_BYTES,LAST_RECORD,END_OFFSET[,PARTITION]
 *
 * LAST_RECORD is -1 if no record is expected. For each read, a program prints the read, "=", and the offsets that it was given.
 * It reads partition 0. If the read names a partition, it prints each record as OFFSET:KEY:VALUE.
 */
import { join } from "node:path";
import { python, whyNoPythonClient } from "../../support/installed-tools.ts";
import { hasTool, mustRunTool } from "../../support/tools.ts";
import { hasKafkaTools, noKafkaTools, prepareGo, runJavaProgram } from "./clients.ts";

export interface GapReader {
  readonly name: string;
  /** Why it cannot run here; undefined when it can. */
  readonly missing: string | undefined;
  /** The library delivers aborted records whatever its isolation level, from Kafka too. */
  readonly showsAborted?: boolean;
  /** Answers the program's lines. */
  read(args: readonly string[]): Promise<readonly string[]>;
}

const folder = join(import.meta.dir, "clients");
const run = async (command: readonly string[]): Promise<readonly string[]> =>
  (await mustRunTool(command, { timeoutMs: 120_000 })).trim().split("\n");

const goReader = (name: string): GapReader => ({
  name,
  missing: hasTool("go") ? undefined : "needs Go",
  read: async (args) => run([await prepareGo(), name, "read", ...args]),
});

const pythonReader = (name: string): GapReader => ({
  name,
  missing: whyNoPythonClient(name),
  read: (args) => run([python, join(folder, "python", "gap_reader.py"), name, ...args]),
});

export const gapReaders: readonly GapReader[] = [
  { name: "java", missing: hasKafkaTools ? undefined : noKafkaTools, read: (args) => runJavaProgram("GapReader", args) },
  { name: "kafkajs", missing: undefined, read: (args) => run([process.execPath, join(folder, "kafkajs-gap-reader.ts"), ...args]) },
  goReader("franz-go"),
  goReader("sarama"),
  { ...goReader("kafka-go"), showsAborted: true },
  pythonReader("confluent-kafka"),
  pythonReader("kafka-python"),
  pythonReader("aiokafka"),
];
