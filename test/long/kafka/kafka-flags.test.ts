/** Every flag that Kafka's own tools list in their help is taken by Weir's verb, or refused with Weir's way. */
import { expect } from "bun:test";
import { KAFKA_TOOLS } from "../../../src/cli/kafka-tools.ts";
import { buildProgram } from "../../../src/cli/program.ts";
import { hasKafkaTools, noKafkaTools, runKafkaTool } from "../../conformance/support/clients.ts";
import { testIf } from "../../support/tools.ts";

/** They only say more about --reset-offsets, which is refused. */
const OF_RESETS = /^--(all-topics|by-duration|dry-run|execute|export|from-file|shift-by|to-[a-z]+|topic)$/;
/** Of the tool itself: `weir --version`. */
const OF_ALL_TOOLS = /^--(help|version)$/;

const program = buildProgram(() => {});

for (const [noun, { script, flags }] of Object.entries(KAFKA_TOOLS)) {
  testIf(hasKafkaTools, noKafkaTools)(
    `${script} and weir ${noun}`,
    async () => {
      const verbs =
        noun === "features" ? [["--help"], ["upgrade", "--help"], ["downgrade", "--help"], ["disable", "--help"]] : [["--help"]];
      const helps = await Promise.all(verbs.map((args) => runKafkaTool(script, args)));
      const text = helps.map(({ stdout, stderr }) => `${stdout}\n${stderr}`).join("\n");
      const listed = [...new Set([...text.matchAll(/^ *(--[a-z][a-z.-]+)/gm)].map(([, name = ""]) => name))];
      const command = program.commands.find((each) => each.name() === noun);
      const own = new Set([command, ...(command?.commands ?? [])].flatMap((each) => each?.options.map(({ long }) => long) ?? []));
      const unknown = listed.filter((name) => !own.has(name) && !Object.hasOwn(flags, name) && !OF_ALL_TOOLS.test(name));
      expect(listed).toContain("--bootstrap-server");
      expect(noun === "group" ? unknown.filter((name) => !OF_RESETS.test(name)) : unknown).toEqual([]);
    },
    300_000,
  );
}
