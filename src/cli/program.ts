/**
 * The command line: subcommands, options, help. Every command ends in an exit code (0 clean, 1 failure, 2 bad usage or configuration, 70
 * fenced) and, when it failed, in one line on stderr; only a bug shows a stack. Subcommands' bodies are loaded when they are run, so that
 * `weir version` stays quick.
 */

import { Command, CommanderError, Help, Option } from "commander";
import { hideVariable } from "../base/system/process-environment.ts";
import { SystemClock } from "../base/system/system-clock.ts";
import { usage } from "../base/trouble.ts";
import { describeVersion } from "../broker/version.ts";
import { NO_CHECK_VARIABLE, refuseUnsafeRuntimeOptions } from "../config/security/tls-environment.ts";
import { deferCompiling } from "../machine/compiler.ts";
import { warnOfDoubtfulNames } from "./doubtful-names.ts";
import { translateKafkaFlags } from "./kafka-flags.ts";
import { addBackupSubcommands } from "./offline/backup-subcommands.ts";
import type { WalCommandArguments } from "./offline/wal-command.ts";
import { parseOutput } from "./output.ts";
import { addBrokerSubcommands } from "./remote/broker-subcommands.ts";
import { warnOfRepeatedOptions } from "./repeated-options.ts";
import { hideSecretArguments } from "./secret-arguments.ts";
import { eraseStatusLine } from "./status-line.ts";
import { getOutputTrouble, printNow } from "./stdout.ts";
import { renderEnd, renderTrouble, useStdoutAsLog, writeLine } from "./terminal.ts";

const START_EXAMPLES = `
Examples:
  weir start                                        one broker on 127.0.0.1:9092, everything under ./weir-data
  weir start --memory                               keep nothing on disk
  weir start --config /etc/weir/weir.properties
  weir start --override brokers=3                   three brokers, from 127.0.0.1:9092 on
  weir start --override listeners=PLAINTEXT://:9092 --override advertised.listeners=PLAINTEXT://broker1:9092
  WEIR_WAL=block:/dev/nvme1n1 WEIR_OBJECT_STORE='s3://bucket/prefix?region=eu-west-1' weir start

Settings come from the file, from KAFKA_* and WEIR_* environment variables, and from --override. The last one wins.`;

const WAL_EXAMPLES = `
Examples:
  weir wal format /dev/nvme1n1          format a blank block device that is not mounted
  weir wal inspect /dev/nvme1n1
  weir wal verify ./weir-data/wal --output json
  weir wal bench /dev/nvme1n1           measure durable writes before the device is formatted
  weir wal abandon WAL-ID               show which records are lost with a write-ahead log`;

const WAL_BENCH_EXAMPLES = `
Examples:
  weir wal bench /dev/nvme1n1                       a blank device, which stays blank
  weir wal bench /var/lib/weir/bench                a temporary file
  weir wal bench /dev/nvme1n1 --sizes 4KiB --depths 1 --seconds 30 --output json
  weir wal bench /dev/nvme1n1 --read-only           reads only, also while a broker uses the device

Writes use O_DIRECT and O_DSYNC, as a broker's writes do. Data on a device or in a file is not overwritten without --force, which leaves it blank. The metric
weir_wal_write_seconds shows the writes of a running broker.`;

const DOCTOR_EXAMPLES = `
Examples:
  weir doctor                                       check the configuration that weir start uses here
  weir doctor --config /etc/weir/weir.properties
  weir doctor --config /etc/weir/weir.properties --output json | jq '.[] | select(.verdict != "ok")'

The exit code is 1 if a check failed. Warnings do not change it.`;

const AUDIT_EXAMPLES = `
Examples:
  weir audit                                        the bucket that weir start uses here
  weir audit --config /etc/weir/weir.properties --scrub --rate 200MiB
  weir audit --output json | jq 'select(.finding == "missing")'

One line for each finding, and a summary as the last line. The exit code is 1 if there are findings. Brokers may run meanwhile. Nothing is written to the bucket.`;

const OBJECT_EXAMPLES = `
Examples:
  weir object inspect data/1-gTpyNUKM-7-d9d8a28c7b3cbcf4
  weir object inspect s3://bucket/prefix/qR8nUu0zT_Op3kCmdHmSuA/data/1-gTpyNUKM-7-d9d8a28c7b3cbcf4
  weir object repair --config /etc/weir/weir.properties --dry-run`;

const COMPLETION_EXAMPLES = `
Examples:
  source <(weir completion bash)
  weir completion fish > ~/.config/fish/completions/weir.fish`;

interface StartFlags {
  readonly config?: string;
  readonly override: readonly string[];
  readonly memory: boolean;
  readonly addScram: readonly string[];
  readonly childOf?: number;
  readonly afterNotice?: true;
  readonly inherit?: true;
}
interface FormatFlags {
  readonly force: boolean;
}
interface OutputFlags {
  readonly output: string;
}
interface AuditFlags {
  readonly scrub: boolean;
  readonly skipLiveBytes: boolean;
  readonly rate: string;
  readonly state?: string;
}
interface BenchFlags extends FormatFlags, OutputFlags {
  readonly sizes: string;
  readonly depths: string;
  readonly seconds: string;
  readonly fileSize: string;
  readonly readOnly: boolean;
  readonly writeMethod: string;
}

const collect = (value: string, previous: readonly string[]): readonly string[] => [...previous, value];

const inheritOption = (): Option =>
  new Option("--inherit", "read the settings of the parent process from stdin").conflicts(["config", "memory", "addScram"]).hideHelp();

/** As commander does it, without the defaults that say nothing: false and []. */
function describeOption(option: Option): string {
  const { defaultValue, description } = option;
  const isNothing = defaultValue === false || (Array.isArray(defaultValue) && defaultValue.length === 0);
  return isNothing ? description : new Help().optionDescription(option);
}

/** `finish` gets the exit code of the command that ran. `args`: the command line, whose secrets errors must not repeat. */
export function buildProgram(finish: (exitCode: number) => void, args: readonly string[] = []): Command {
  const program = new Command("weir")
    .description("A Kafka-compatible streaming server in one executable. Its data lives in an object store.")
    .version(describeVersion(), "-v, --version", "show the version")
    .helpCommand("help [command]", "show help for a command")
    .configureHelp({ optionDescription: describeOption })
    .exitOverride()
    .showHelpAfterError(false)
    .configureOutput({
      writeOut: printNow,
      writeErr: (text) => writeLine(2, text),
      outputError: (text, write) =>
        write(
          `weir: ${hideSecretArguments(text, args)
            .replace(/^error: /, "")
            .trim()
            .replaceAll("\n", " ")} (usage)\n`,
        ),
    });
  program.addHelpText("after", "\nRun `weir help start` for examples.");

  program
    .command("start")
    .description("run a broker, or several (brokers=N)")
    .argument("[file]", "a properties file, the same as --config")
    .option("--config <file>", "a properties file, as Kafka's server.properties")
    .option("--override <key=value>", "set one key; can be repeated", collect, [])
    .option("--memory", "keep the write-ahead log and the objects in memory; all data is lost when the process ends", false)
    .option(
      "--add-scram <user>",
      "create a user if it is missing: SCRAM-SHA-512=[name=USER,password-file=FILE]; can be repeated. An existing user is never changed",
      collect,
      [],
    )
    .addOption(new Option("--child-of <process-id>", "ends with its supervisor").argParser(Number).hideHelp())
    .addOption(new Option("--after-notice", "waits until the cloud has had no notice for a minute").hideHelp())
    .addOption(inheritOption())
    .addHelpText("after", START_EXAMPLES)
    .action(async (file: string | undefined, flags: StartFlags) => {
      if (file !== undefined && flags.config !== undefined) throw usage(`two properties files: ${flags.config} and ${file}`, "name one");
      deferCompiling();
      useStdoutAsLog();
      const { runStart } = await import("./start-command.ts");
      const parent = flags.childOf === undefined ? {} : { parentId: flags.childOf };
      finish(
        await runStart({
          configFile: flags.config ?? file,
          overrides: flags.override,
          inMemory: flags.memory,
          firstUsers: flags.addScram,
          isAfterNotice: flags.afterNotice === true,
          inherits: flags.inherit === true,
          ...parent,
        }),
      );
    });

  const wal = program
    .command("wal")
    .description("format, inspect, verify, measure and abandon write-ahead logs")
    .addHelpText("after", WAL_EXAMPLES);
  const runWal = async (args: WalCommandArguments): Promise<void> => {
    const [{ runWalCommand }, { makeWalCommandWorld }] = await Promise.all([
      import("./offline/wal-command.ts"),
      import("./offline/wal-worlds.ts"),
    ]);
    const result = await runWalCommand(args, makeWalCommandWorld());
    if (result.stdout !== "") writeLine(1, result.stdout);
    if (result.stderr !== "") writeLine(2, result.stderr);
    finish(result.exitCode);
  };
  wal
    .command("format <device>")
    .description("write the header of an empty write-ahead log")
    .option("--force", "destroy the data on the device", false)
    .option("--if-blank", "keep a WAL that is there; --force then destroys only unknown data, and no file system", false)
    .option("--output <form>", "table or json", "table")
    .action((device: string, flags: FormatFlags & OutputFlags & { ifBlank: boolean }) =>
      runWal({ subcommand: "format", device, force: flags.force, ifBlank: flags.ifBlank, output: parseOutput(flags.output) }),
    );
  wal
    .command("inspect <device>")
    .description("show the header")
    .option("--output <form>", "table or json", "table")
    .action((device: string, flags: OutputFlags) => runWal({ subcommand: "inspect", device, output: parseOutput(flags.output) }));
  wal
    .command("verify <device>")
    .description("check the checksum of every commit; the exit code is 0 if all are valid")
    .option("--output <form>", "table or json", "table")
    .action((device: string, flags: OutputFlags) => runWal({ subcommand: "verify", device, output: parseOutput(flags.output) }));
  wal
    .command("abandon <id>")
    .description("open the partitions of a lost write-ahead log again, without the records that only it had")
    .option("--accept-data-loss", "accept the loss; without this, the command only shows what is lost", false)
    .option("--force", "continue although it cannot be checked that a broker has ended or that a WAL is gone", false)
    .option("--config <file>", "the properties file of a broker of the cluster")
    .option("--override <key=value>", "set one key; can be repeated", collect, [])
    .option("--output <form>", "table or json", "table")
    .action(async (walId: string, flags: Omit<StartFlags, "memory"> & OutputFlags & { acceptDataLoss: boolean; force: boolean }) => {
      const { runAbandon } = await import("./offline/abandon-command.ts");
      const output = parseOutput(flags.output);
      const start = { configFile: flags.config, overrides: flags.override, inMemory: false };
      finish(await runAbandon({ ...start, walId, isLossAccepted: flags.acceptDataLoss, isForced: flags.force, output }));
    });
  wal
    .command("evacuate")
    .description("give the partitions of a failed broker to the living ones, with all their records")
    .option("--device <path>", "its WAL device or file, attached to this machine")
    .option("--node <id>", "its node.id, if its WAL is in a bucket or at a known path here")
    .addOption(new Option("--standby", "wait for the order of the broker that has started this process").default(false).hideHelp())
    .addOption(inheritOption())
    .option("--config <file>", "the properties file of a broker of the cluster")
    .option("--override <key=value>", "set one key; can be repeated", collect, [])
    .action(
      async ({ node, device, standby, ...flags }: Omit<StartFlags, "memory"> & { node?: string; device?: string; standby: boolean }) => {
        useStdoutAsLog();
        const { runEvacuation } = await import("./offline/evacuate-command.ts");
        finish(
          await runEvacuation(
            { node, device, isStandby: standby },
            { configFile: flags.config, overrides: flags.override, inMemory: false, inherits: flags.inherit === true },
          ),
        );
      },
    );
  wal
    .command("bench <device>")
    .description("measure durable writes to a device or a temporary file")
    .option("--sizes <bytes,...>", "sizes of a write", "4KiB,64KiB,256KiB,1MiB")
    .option("--depths <n,...>", "concurrent writes", "1,4")
    .option("--seconds <duration>", "duration of each measurement", "2")
    .option("--file-size <bytes>", "size of the temporary file", "256MiB")
    .option("--write-method <method>", "auto, aio or threads, as the setting wal.write.method", "auto")
    .option("--read-only", "measure reads instead", false)
    .option("--force", "destroy the data on the device or in the file", false)
    .option("--output <form>", "table or json", "table")
    .addHelpText("after", WAL_BENCH_EXAMPLES)
    .action(async (device: string, { output, ...flags }: BenchFlags) => {
      const form = parseOutput(output);
      const [{ runWalBench }, { makeWalBenchWorld }] = await Promise.all([
        import("./offline/wal-bench.ts"),
        import("./offline/wal-worlds.ts"),
      ]);
      const result = await runWalBench({ device, ...flags, output: form }, makeWalBenchWorld(), (line) => writeLine(2, line));
      if (result.stdout !== "") writeLine(1, result.stdout);
      if (result.stderr !== "") writeLine(2, result.stderr);
      finish(result.exitCode);
    });

  addBrokerSubcommands(program, finish);
  program
    .command("doctor")
    .description("check what a broker with this configuration needs: device, bucket, clock, permissions, addresses")
    .option("--config <file>", "the properties file of the broker")
    .option("--override <key=value>", "set one key; can be repeated", collect, [])
    .option("--output <form>", "table or json", "table")
    .addHelpText("after", DOCTOR_EXAMPLES)
    .action(async (flags: Omit<StartFlags, "memory"> & OutputFlags) => {
      const output = parseOutput(flags.output);
      const { runDoctor } = await import("./doctor/doctor-command.ts");
      finish(await runDoctor({ configFile: flags.config, overrides: flags.override, inMemory: false }, output));
    });
  addBackupSubcommands(program, finish);
  program
    .command("audit")
    .description("compare the bucket with the metadata: missing, orphaned and corrupt objects")
    .option("--scrub", "read all objects and verify their checksums; continues where the last run ended", false)
    .option("--skip-live-bytes", "do not count live bytes, which takes a request for each object", false)
    .option("--rate <bytes>", "how many bytes --scrub reads a second", "50MiB")
    .option("--state <file>", "where --scrub saves its progress (default: weir-scrub-CLUSTER.json in the current folder)")
    .option("--config <file>", "the properties file of a broker of the cluster")
    .option("--override <key=value>", "set one key; can be repeated", collect, [])
    .option("--output <form>", "table or json", "table")
    .addHelpText("after", AUDIT_EXAMPLES)
    .action(async (flags: Omit<StartFlags, "memory"> & OutputFlags & AuditFlags) => {
      const { runAudit } = await import("./offline/audit-command.ts");
      const start = { configFile: flags.config, overrides: flags.override, inMemory: false };
      const { scrub: isScrubbed, rate, state: stateFile } = flags;
      const countsLiveBytes = !flags.skipLiveBytes;
      finish(await runAudit({ ...start, isScrubbed, countsLiveBytes, rate, stateFile, output: parseOutput(flags.output) }));
    });
  const object = program
    .command("object")
    .description("explain and repair the objects in the bucket")
    .addHelpText("after", OBJECT_EXAMPLES);
  object
    .command("inspect <key>")
    .description(
      "show who wrote a segment object, what is in it, what of that is in use, and whether its checksums are valid; also for keys below wal/ and parcels/",
    )
    .option("--config <file>", "the properties file of a broker of the cluster")
    .option("--override <key=value>", "set one key; can be repeated", collect, [])
    .option("--output <form>", "table or json", "table")
    .action(async (key: string, flags: Omit<StartFlags, "memory"> & OutputFlags) => {
      const { inspectObject } = await import("./offline/object-command.ts");
      const start = { configFile: flags.config, overrides: flags.override, inMemory: false };
      finish(await inspectObject(key, start, parseOutput(flags.output)));
    });
  object
    .command("repair")
    .description("rebuild the pages that weir audit finds missing or corrupt, from the objects that they listed; brokers may run meanwhile")
    .option("--dry-run", "only show what would be done", false)
    .option("--accept-data-loss", "cut out the offsets whose objects are not found; consumers then skip them", false)
    .option("--config <file>", "the properties file of a broker of the cluster")
    .option("--override <key=value>", "set one key; can be repeated", collect, [])
    .option("--output <form>", "table or json", "table")
    .action(async (flags: Omit<StartFlags, "memory"> & OutputFlags & { acceptDataLoss: boolean; dryRun: boolean }) => {
      const { runRepair } = await import("./offline/repair-command.ts");
      const start = { configFile: flags.config, overrides: flags.override, inMemory: false };
      await runRepair({ ...start, isLossAccepted: flags.acceptDataLoss, isDryRun: flags.dryRun, output: parseOutput(flags.output) });
      finish(0);
    });
  program
    .command("completion <shell>")
    .description("print a completion script for bash, zsh or fish")
    .addHelpText("after", COMPLETION_EXAMPLES)
    .action(async (shell: string) => {
      const { renderCompletion } = await import("./completion-command.ts");
      writeLine(1, renderCompletion(program, shell));
      finish(0);
    });
  program
    .command("version")
    .description("show the version")
    .action(() => {
      writeLine(1, describeVersion());
      finish(0);
    });
  warnOfRepeatedOptions(program);
  program.hook("preAction", (_, command) => warnOfDoubtfulNames(command));
  return program;
}

/** The runtime and the script, before the arguments. */
const PROGRAM_WORDS = 2;

/** Runs one command and ends the process with its exit code. */
export async function runCommandLine(argv: readonly string[]): Promise<void> {
  // While the top-level `await` is pending and nothing holds the event loop, the runtime spins instead of sleeping. That happens whenever
  // a command has no socket open and waits for a timer, as between two attempts to reach the object store. `process.exit` ends the hold.
  new SystemClock({ holdsProcess: true }).schedule(Number.POSITIVE_INFINITY, () => {});
  let exitCode = 0;
  const program = buildProgram((code) => {
    exitCode = code;
  }, argv);
  try {
    // It would turn certificate checks off. The configuration still warns of it.
    hideVariable(NO_CHECK_VARIABLE);
    refuseUnsafeRuntimeOptions(process.execArgv);
    await program.parseAsync([...argv.slice(0, PROGRAM_WORDS), ...translateKafkaFlags(argv.slice(PROGRAM_WORDS))]);
  } catch (error) {
    if (error instanceof CommanderError) {
      // Help was asked for (0), or the usage was wrong; commander has written its line.
      exitCode = error.exitCode === 0 ? 0 : 2;
    } else {
      const end = renderEnd(error);
      writeLine(2, hideSecretArguments(end.line, argv));
      exitCode = end.exitCode;
    }
  }
  eraseStatusLine();
  const unwritten = getOutputTrouble();
  if (unwritten !== undefined) writeLine(2, renderTrouble(unwritten));
  process.exit(exitCode || (unwritten?.exitCode ?? 0));
}
