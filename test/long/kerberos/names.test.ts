/** The rules for Kerberos names, beside Apache Kafka's own class. */
import { expect } from "bun:test";
import { hasKafkaTools, noKafkaTools } from "../../conformance/support/clients.ts";
import { askKafka, askWeir, RULE_SETS } from "../../support/kerberos/name-rules.ts";
import { testIf } from "../../support/tools.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";

/** A random rule has one piece of each row. `\b` is left out, because Java 17 counts letters outside ASCII for it. */
const PIECES = [
  ["RULE:[1:", "RULE:[2:"],
  ["$1", "$1", "$1@$0", "$2.$1", "$0", "x$1$1"],
  ["]", "]", "](.*)", "](.*A.COM)", "]([a-z]+)", "](\\w+|.*G)"],
  ["s/"],
  ["", "^", "(a|al)", "(.)", "[A-Z]", "@"],
  ["", "$", ".*", "(\\w*)", ".+?", "i?", "\\."],
  ["/"],
  ["", "$0", "$1", "$2", "_", "\\$"],
  ["", "", "$1", "1", "\\", "$"],
  ["/", "/g", "/L", "/g/U", "//L", "/gg"],
  ["", ",DEFAULT", " , RULE:[2:$2]"],
];

testIf(hasKafkaTools, noKafkaTools)(
  "chosen and random rules give the same names in Weir and in Kafka",
  async () => {
    const random = new SeededRandom(1);
    const drawn = Array.from({ length: 2000 }, () => PIECES.map((row) => row[random.nextInt(row.length)]).join(""));
    const ruleSets = [...RULE_SETS, ...drawn];
    expect(askWeir(ruleSets)).toEqual(await askKafka(ruleSets));
  },
  300_000,
);
