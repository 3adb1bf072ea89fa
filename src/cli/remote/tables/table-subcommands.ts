/** Defines the subcommands of `weir table`, with their options and help. Their implementation is loaded only when one of them runs. */
import type { Command } from "commander";
import type { BrokerFlags } from "../broker-session.ts";
import { addRemote, type Run } from "../subcommand-options.ts";

const TABLE_EXAMPLES = `
Examples:
  weir config set topic orders weir.table=append    keep the topic as a table
  weir table list
  weir table describe orders                        state, columns, and the lines for DuckDB
  weir table drop orders --dry-run

While weir.table is on, a dropped table is built again from the topic. To remove it for good, set weir.table=off first.`;

export function addTableSubcommands(program: Command, run: Run): void {
  const load = () => import("./table-command.ts");
  const table = program
    .command("table")
    .description("show, resume and drop the Iceberg tables of topics")
    .addHelpText("after", TABLE_EXAMPLES);
  addRemote(table, "list", "show the state, the lag and the size of each table").action((flags: BrokerFlags) =>
    run(flags, async (session) => (await load()).showTables(session)),
  );
  addRemote(table, "describe <topic>", "show a table's state, errors, gaps and columns, and how to query it").action(
    (topic: string, flags: BrokerFlags) => run(flags, async (session) => (await load()).showTable(session, topic)),
  );
  addRemote(table, "resume <topic>", "resume an upsert table that has stopped because of missed records or changed keys")
    .option("--accept-data-loss", "resume even if the table may keep rows that were changed or deleted", false)
    .action((topic: string, flags: BrokerFlags & { readonly acceptDataLoss: boolean }) =>
      run(flags, async (session) => (await load()).continueTable(session, topic, flags.acceptDataLoss)),
    );
  addRemote(table, "drop <topic>", "delete the table of a topic; the topic stays")
    .option("--dry-run", "show what is lost, without a change", false)
    .option("--accept-data-loss", "also drop a table with rows that the topic no longer has", false)
    .action((topic: string, flags: BrokerFlags & { readonly dryRun: boolean; readonly acceptDataLoss: boolean }) =>
      run(flags, async (session) => (await load()).removeTable(session, topic, flags)),
    );
}
