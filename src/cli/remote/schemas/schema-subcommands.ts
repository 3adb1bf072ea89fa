/** `weir schema`: its options and help. */
import type { Command } from "commander";
import { SCHEMAS_TOPIC } from "../../../config/topics/topic-names.ts";
import type { BrokerFlags } from "../broker-session.ts";
import { addRemote, type Run, withBrokerOptions } from "../subcommand-options.ts";
import type { DeleteRequest } from "./change-commands.ts";
import type { ImportRequest } from "./import-command.ts";
import { type FileFlags, toSchemaFile, withFileOptions, withRegistryOption } from "./schema-options.ts";
import type { ConfigRequest, ModeRequest } from "./setting-commands.ts";
import type { ShowRequest } from "./show-commands.ts";

const SCHEMA_EXAMPLES = `
Examples:
  weir schema register orders-value order.avsc
  weir schema register orders-value order.proto --reference money.proto=money:1
  weir schema check orders-value order.avsc        the exit code is 1 if it would be rejected
  weir schema show orders-value:2
  weir schema diff orders-value                    the latest version and the one before it
  weir schema config orders-value --compatibility FULL
  weir schema import --from http://old-registry:8081 --dry-run

A version is written as SUBJECT:NUMBER or SUBJECT:latest. A subject of another context is written as :.CONTEXT:SUBJECT.`;

type SchemaFlags = BrokerFlags & FileFlags & { readonly normalize: boolean };

const withOptions = (command: Command): Command => withRegistryOption(withBrokerOptions(command));

function addShowSubcommands(schema: Command, run: Run): void {
  withOptions(schema.command("list").description("list subjects with their latest versions"))
    .option("--prefix <text>", "only subjects with this prefix")
    .option("--deleted", "include soft-deleted subjects", false)
    .action((flags: BrokerFlags & { readonly prefix?: string; readonly deleted: boolean }) =>
      run(flags, async (session) => (await import("./show-commands.ts")).listSubjects(session, flags), "needed"),
    );
  withOptions(schema.command("versions <subject>").description("list the versions of a subject"))
    .option("--deleted", "include soft-deleted versions", false)
    .action((subject: string, flags: BrokerFlags & { readonly deleted: boolean }) =>
      run(flags, async (session) => (await import("./show-commands.ts")).listVersions(session, subject, flags.deleted), "needed"),
    );
  withOptions(schema.command("show [subject]").description("show SUBJECT[:VERSION] (default: the latest version), or the schema of an id"))
    .option("--id <id>", "the number or the GUID of a schema; a subject then only chooses the context")
    .option("--deleted", "include soft-deleted versions", false)
    .option("--schema-only", "print only the schema, as for a file", false)
    .action((name: string | undefined, flags: BrokerFlags & ShowRequest) =>
      run(flags, async (session) => (await import("./show-commands.ts")).showSchema(session, name, flags), "needed"),
    );
  withFileOptions(
    withOptions(
      schema.command("diff <subject> [other]").description("compare SUBJECT[:VERSION] with the version before it, another one, or a file"),
    ).option("--file <file>", "compare it with this file; - is stdin"),
  ).action((first: string, second: string | undefined, flags: BrokerFlags & FileFlags & { readonly file?: string }) => {
    const file = flags.file === undefined ? undefined : toSchemaFile(flags.file, flags);
    return run(flags, async (session) => (await import("./show-commands.ts")).showDiff(session, first, second, file), "needed");
  });
}

function addChangeSubcommands(schema: Command, run: Run): void {
  const verbs = [
    ["check", "checkSchema", "check a file or stdin against the compatibility level of SUBJECT, or against SUBJECT:VERSION"],
    ["register", "registerSchema", "add a file or stdin as the next version, unless the subject has it"],
  ] as const;
  for (const [verb, body, description] of verbs) {
    withFileOptions(withOptions(schema.command(`${verb} <subject> [file]`).description(description)))
      .option("--normalize", "ignore the order of parts where it has no meaning", false)
      .action((name: string, path: string | undefined, flags: SchemaFlags) => {
        const file = toSchemaFile(path ?? "-", flags);
        return run(flags, async (session) => (await import("./change-commands.ts"))[body](session, name, file, flags.normalize), "needed");
      });
  }
  withOptions(schema.command("delete <subject>").description("soft-delete a subject, or SUBJECT:VERSION; records can still be decoded"))
    .option("--permanent", "also remove the schemas, so that records with their ids may become unreadable", false)
    .option("--accept-data-loss", "accept the loss; without this, --permanent only shows what is lost", false)
    .action((name: string, flags: BrokerFlags & DeleteRequest) =>
      run(flags, async (session) => (await import("./change-commands.ts")).deleteSchema(session, name, flags), "needed"),
    );
  withOptions(schema.command("config [subject]").description("show or change the settings of a subject (default: of the whole registry)"))
    .option("--compatibility <level>", "NONE, BACKWARD, FORWARD or FULL; the last three also with _TRANSITIVE")
    .option("--policy <STRICT|LENIENT>", "LENIENT lets a JSON Schema add optional properties to an open object")
    .option("--normalize <true|false>", "normalize every schema that is registered or looked up")
    .option("--alias <subject>", "make the subject an alias of this one")
    .option("--reset", "reset the settings to the inherited ones", false)
    .action((subject: string | undefined, flags: BrokerFlags & ConfigRequest) =>
      run(flags, async (session) => (await import("./setting-commands.ts")).configure(session, subject, flags), "needed"),
    );
  withOptions(schema.command("mode [subject]").description("show or change the mode of a subject (default: of the whole registry)"))
    .option("--set <mode>", "READWRITE, READONLY, READONLY_OVERRIDE or IMPORT")
    .option("--force", "set IMPORT even if there are schemas", false)
    .option("--reset", "reset the mode to the inherited one", false)
    .action((subject: string | undefined, flags: BrokerFlags & ModeRequest) =>
      run(flags, async (session) => (await import("./setting-commands.ts")).changeMode(session, subject, flags), "needed"),
    );
}

export function addSchemaSubcommands(program: Command, run: Run): void {
  const schema = program
    .command("schema")
    .description("list, compare, register, delete and import schemas")
    .addHelpText("after", SCHEMA_EXAMPLES);
  addShowSubcommands(schema, run);
  addChangeSubcommands(schema, run);
  withRegistryOption(addRemote(schema, "import", "copy another registry with its ids; can be repeated to catch up"), "the brokers' own")
    .requiredOption("--from <url>", "the registry to copy; it is only read")
    .option("--from-config <file>", "a properties file for it: basic.auth.user.info, bearer.auth.token, ssl.*")
    .option("--tenant <name>", "put the subjects and settings into this tenant, and change nothing outside it")
    .option("--dry-run", "only show the changes and the conflicts", false)
    .option("--skip-conflicts", "leave out versions that conflict with the target's, instead of changing nothing", false)
    .option("--keep-import-mode", "leave the target in IMPORT mode, because the source still assigns ids", false)
    .action((flags: BrokerFlags & ImportRequest) =>
      run(flags, async (session) => (await import("./import-command.ts")).importRegistry(session, flags), "by-option"),
    );
  addRemote(schema, "adopt", `take over the ${SCHEMAS_TOPIC} topic of another registry, which must be stopped`)
    .option("--release", "give the topic back, so that Weir only reads it", false)
    .action((flags: BrokerFlags & { readonly release: boolean }) =>
      run(flags, async (session) => (await import("./setting-commands.ts")).adoptTopic(session, flags.release)),
    );
}
