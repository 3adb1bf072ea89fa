/**
 * The command line: the tree of subcommands, and its help. Exit codes are 0 for success, 1 for a failure, 2 for bad usage or configuration,
 * and 70 for a fenced broker. A failure prints one line to stderr, and only a bug prints a stack. Implementations are loaded when they run,
 * so that `weir version` stays quick.
 */

import { Command, CommanderError, Help, Option } from "commander";
import { hideVariable } from "../base/system/process-environment.ts";
import { SystemClock } from "../base/system/system-clock.ts";
import { usage } from "../base/trouble.ts";
import { describeVersion } from "../broker/version.ts";
import { NO_CHECK_VARIABLE, refuseUnsafeRuntimeOptions } from "../config/security/tls-environment.ts";
import { applyCollectorOptions } from "../machine/collector-options.ts";
import { deferCompiling } from "../machine/compiler.ts";
import type { HealthFlags } from "./health/health-command.ts";
import { translateKafkaFlags } from "./kafka-flags.ts";
import { addBackupSubcommands } from "./offline/backup-subcommands.ts";
import { addBucketSubcommands, addWalSubcommands } from "./offline/storage-subcommands.ts";
import { parseOutput } from "./output.ts";
import { readNames } from "./read-names.ts";
import { addAclSubcommands } from "./remote/access/acl-subcommands.ts";
import { addTokenSubcommands } from "./remote/access/token-subcommands.ts";
import { addUserSubcommands } from "./remote/access/user-subcommands.ts";
import { addBenchSubcommand } from "./remote/bench/bench-subcommand.ts";
import { addClusterSubcommands, addConfigSubcommands, addFeatureSubcommands, addTopicSubcommands } from "./remote/broker-subcommands.ts";
import { addGroupSubcommands, addTransactionSubcommands } from "./remote/groups/group-subcommands.ts";
import { addLinkSubcommands } from "./remote/links/link-subcommands.ts";
import { addConsumeSubcommand } from "./remote/records/consume-subcommand.ts";
import { addProduceSubcommand } from "./remote/records/produce-subcommand.ts";
import { addSchemaSubcommands } from "./remote/schemas/schema-subcommands.ts";
import {
  type ConfigFlags,
  collect,
  type Finish,
  inheritOption,
  makeRunner,
  parseDuration,
  toStartOptions,
  withConfigOptions,
  withOutputOption,
} from "./remote/subcommand-options.ts";
import { addTableSubcommands } from "./remote/tables/table-subcommands.ts";
import { addTenantSubcommands } from "./remote/tenants/tenant-subcommands.ts";
import { refuseRepeatedOptions } from "./repeated-options.ts";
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

const DOCTOR_EXAMPLES = `
Examples:
  weir doctor                                       check the configuration that weir start uses here
  weir doctor --config /etc/weir/weir.properties
  weir doctor --config /etc/weir/weir.properties --output json | jq '.[] | select(.verdict != "ok")'

Root runs the checks as the user who owns the broker's data. With /etc/weir/weir.properties, they have the variables and groups of the service instead of your own.
The exit code is 1 if a check failed. Warnings do not change it.`;

const COMPLETION_EXAMPLES = `
Examples:
  source <(weir completion bash)
  weir completion fish > ~/.config/fish/completions/weir.fish`;

interface StartFlags extends ConfigFlags {
  readonly memory: boolean;
  readonly addScram: readonly string[];
  readonly childOf?: number;
  readonly afterNotice?: true;
  readonly inherit?: true;
  readonly allInterfaces?: true;
}

/** Returns an option's help text as the library commander does, but does not show a default value of false or []. */
function describeOption(option: Option): string {
  const { defaultValue, description } = option;
  const isNothing = defaultValue === false || (Array.isArray(defaultValue) && defaultValue.length === 0);
  return isNothing ? description : new Help().optionDescription(option);
}

function addStart(program: Command, finish: Finish): void {
  const start = program.command("start").description("run a broker, or several (brokers=N)");
  makeStart(start, finish).addHelpText("after", START_EXAMPLES);
}

function addLocal(program: Command, finish: Finish): void {
  const local = program.command("local").description("run a broker for a laptop or CI; outside the container image, the same as start");
  makeStart(local, finish).option(
    "--all-interfaces",
    "open Kafka's ports and the console to everybody who reaches this machine. The console needs a login only if Kafka's ports do. The container image adds it",
  );
}

function addHealth(program: Command, finish: Finish): void {
  program
    .command("health")
    .description("exit with 0 only if the broker serves, and the topics of create.topics exist")
    .option("--wait <duration>", "wait this long until it does, such as 60s", parseDuration("--wait", 0))
    .option("--url <url>", "the broker's http.listener (default: all brokers of this container, or else http://127.0.0.1:8080)")
    .action(async (flags: HealthFlags) => {
      await (await import("./health/health-command.ts")).runHealth(flags);
      finish(0);
    });
}

/** Gives `command` the options and the action of `weir start`. */
function makeStart(command: Command, finish: Finish): Command {
  return command
    .argument("[file]", "a properties file, the same as --config")
    .option("--config <file>", "a properties file, like Kafka's server.properties")
    .option("--override <key=value>", "override one setting; can be repeated", collect, [])
    .option("--memory", "keep the write-ahead log and the objects in memory; all data is lost when the process ends", false)
    .option(
      "--add-scram <user>",
      "create a user once in the cluster's life: SCRAM-SHA-512=[name=USER,password-file=FILE]; can be repeated, and $WEIR_ADD_SCRAM names one more. An existing user is changed only with scram.password.files.follow=true",
      collect,
      [],
    )
    .addOption(new Option("--child-of <process-id>", "exit when the supervisor exits").argParser(Number).hideHelp())
    .addOption(new Option("--after-notice", "wait until the cloud has had no termination notice for a minute").hideHelp())
    .addOption(inheritOption())
    .action(async (file: string | undefined, flags: StartFlags) => {
      if (file !== undefined && flags.config !== undefined) throw usage(`two properties files: ${flags.config} and ${file}`, "name one");
      applyCollectorOptions();
      deferCompiling();
      useStdoutAsLog();
      const { runStart } = await import("./start-command.ts");
      const parent = flags.childOf === undefined ? {} : { parentId: flags.childOf };
      finish(
        await runStart({
          configFile: flags.config ?? file,
          overrides: flags.override,
          inMemory: flags.memory,
          isPublished: flags.allInterfaces === true,
          firstUsers: flags.addScram,
          isAfterNotice: flags.afterNotice === true,
          inherits: flags.inherit === true,
          ...parent,
        }),
      );
    });
}

function addDoctor(program: Command, finish: Finish): void {
  withOutputOption(withConfigOptions(program.command("doctor"), "the broker"))
    .description("check a broker's configuration: device, bucket, clock, permissions, addresses")
    .addHelpText("after", DOCTOR_EXAMPLES)
    .action(async (flags: ConfigFlags & { readonly output: string }) => {
      const output = parseOutput(flags.output);
      finish(await (await import("./doctor/doctor-command.ts")).runDoctor(toStartOptions(flags), output));
    });
}

function addGeneral(program: Command, finish: Finish): void {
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
  program.helpCommand("help [command]", "show help for a command");
}

/**
 * Builds the tree of subcommands. `finish` is called with the exit code of the command that ran. `args` are the command-line arguments,
 * which are passed so that secrets in them can be masked in error messages.
 */
export function buildProgram(finish: (exitCode: number) => void, args: readonly string[] = []): Command {
  const program = new Command("weir")
    .description("A Kafka-compatible streaming server in one executable. Its data lives in an object store.")
    .version(describeVersion(), "-v, --version", "show the version")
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

  const run = makeRunner(finish);
  const addGroup = <Runner>(heading: string, runner: Runner, adders: readonly ((program: Command, runner: Runner) => void)[]): void => {
    program.commandsGroup(`${heading}:`);
    for (const add of adders) add(program, runner);
  };
  addGroup("Running a broker", finish, [addStart, addLocal, addHealth, addDoctor]);
  addGroup("Topics and records", run, [addTopicSubcommands, addProduceSubcommand, addConsumeSubcommand]);
  addGroup("Groups and transactions", run, [addGroupSubcommands, addTransactionSubcommands]);
  addGroup("Schemas and Iceberg tables", run, [addSchemaSubcommands, addTableSubcommands]);
  addGroup("Cluster", run, [addClusterSubcommands, addBenchSubcommand, addConfigSubcommands, addFeatureSubcommands, addLinkSubcommands]);
  addGroup("Security and tenants", run, [addUserSubcommands, addAclSubcommands, addTokenSubcommands, addTenantSubcommands]);
  addGroup("General", finish, [addGeneral]);
  addGroup("Storage, backup and recovery", finish, [addBucketSubcommands, addWalSubcommands, addBackupSubcommands]);
  // Otherwise `weir schema delete orders-value --version 1` would print Weir's version, and succeed. Subcommands must not inherit this.
  program.enablePositionalOptions();
  refuseRepeatedOptions(program);
  program.hook("preAction", (_, command) => readNames(command));
  return program;
}

/** The number of entries of `argv` before the arguments. They are the runtime and the script. */
const PROGRAM_WORDS = 2;

/** Runs one command and ends the process with its exit code. */
export async function runCommandLine(argv: readonly string[]): Promise<void> {
  // This timer keeps the event loop alive until `process.exit`. Without it, the runtime would spin instead of sleeping while the top-level
  // `await` is pending. That happens when a command has no open socket and waits for a timer, for example between two attempts to reach the
  // object store.
  new SystemClock({ holdsProcess: true }).schedule(Number.POSITIVE_INFINITY, () => {});
  let exitCode = 0;
  const program = buildProgram((code) => {
    exitCode = code;
  }, argv);
  try {
    // NODE_TLS_REJECT_UNAUTHORIZED is hidden from the runtime, because it would turn off the verification of TLS certificates. The
    // configuration loader still sees the variable, and warns of it.
    hideVariable(NO_CHECK_VARIABLE);
    refuseUnsafeRuntimeOptions(process.execArgv);
    await program.parseAsync([...argv.slice(0, PROGRAM_WORDS), ...translateKafkaFlags(argv.slice(PROGRAM_WORDS))]);
  } catch (error) {
    if (error instanceof CommanderError) {
      // Commander, the argument parser, throws after it has printed the help (exit code 0) or a usage error. So nothing more is printed
      // here.
      exitCode = error.exitCode === 0 ? 0 : 2;
    } else {
      const end = renderEnd(error);
      writeLine(2, hideSecretArguments(end.line, argv), "error");
      exitCode = end.exitCode;
    }
  }
  eraseStatusLine();
  const unwritten = getOutputTrouble();
  if (unwritten !== undefined) writeLine(2, renderTrouble(unwritten), "error");
  process.exit(exitCode || (unwritten?.exitCode ?? 0));
}
