/**
 * Reads settings from environment variables. `WEIR_X_Y` sets x.y. `KAFKA_X_Y` follows the naming of Apache Kafka's container image (`_` is
 * a dot, `__` an underscore, `___` a dash), and `KAFKA_CFG_X_Y` that of Bitnami's image. WEIR_ wins over KAFKA_CFG_, which wins over
 * KAFKA_.
 *
 * Other programs use variables with these prefixes too. `sort-variables.ts` decides whether a variable is a setting at all.
 */
import type { Environment } from "../../base/system/process-environment.ts";

export interface EnvironmentSetting {
  readonly key: string;
  readonly value: string;
  readonly variable: string;
}

/** The prefixes of the environment variables that give settings, in order of precedence, the highest last. */
const PREFIXES = ["KAFKA_", "KAFKA_CFG_", "WEIR_"] as const;

/**
 * Variables that are not configuration. The container image consumes them itself (JVM options, log4j, JMX), or they only describe the
 * image.
 */
const NOT_CONFIGURATION: ReadonlySet<string> = new Set([
  "KAFKA_VERSION",
  "KAFKA_HOME",
  "KAFKA_OPTS",
  "KAFKA_HEAP_OPTS",
  "KAFKA_JVM_PERFORMANCE_OPTS",
  "KAFKA_GC_LOG_OPTS",
  "KAFKA_DEBUG",
  "KAFKA_MODE",
  "WEIR_STATUS_DIRECTORY",
  "WEIR_COMMAND_CONFIG",
  "WEIR_ADD_SCRAM",
]);
const NOT_CONFIGURATION_PREFIXES = ["KAFKA_JMX_", "KAFKA_LOG4J_", "KAFKA_TOOLS_LOG4J_", "KAFKA_JAVA_"];

/**
 * Matches the variables that Kubernetes gives a container for each service in its namespace. If a service is named kafka, kafka-ui or
 * weir-console, they begin like Weir's settings: KAFKA_UI_SERVICE_HOST, KAFKA_UI_PORT, KAFKA_UI_PORT_80_TCP_ADDR. No setting's name ends
 * like these.
 */
const SERVICE_LINK = /^(KAFKA|WEIR)_(.+_)?(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT(_\d+_(TCP|UDP|SCTP)(_.+)?)?)$/;

const BITNAMI_CLUSTER_ID = /^KRAFT_CLUSTER_ID$/;

/** Returns the variables that may be settings, the highest precedence last. */
export function readEnvironment(variables: Environment): readonly EnvironmentSetting[] {
  const settings = Object.entries(variables)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([variable, value]) => {
      const prefix = findPrefix(variable);
      if (value === undefined || prefix === undefined || SERVICE_LINK.test(variable) || isNotConfiguration(variable)) return [];
      return [{ prefix, key: keyOf(variable.replace(prefix, "").replace(BITNAMI_CLUSTER_ID, "CLUSTER_ID")), value, variable }];
    });
  return PREFIXES.flatMap((prefix) => settings.filter((setting) => setting.prefix === prefix));
}

export const sourceOfVariable = (variable: string): string => `environment variable ${variable}`;

/**
 * Returns the variable's prefix from `PREFIXES`. CLUSTER_ID counts as a KAFKA_ variable, because Kafka's container image reads it without a
 * prefix.
 */
function findPrefix(variable: string): (typeof PREFIXES)[number] | undefined {
  return variable === "CLUSTER_ID" ? "KAFKA_" : PREFIXES.findLast((each) => variable.startsWith(each));
}

function isNotConfiguration(variable: string): boolean {
  return NOT_CONFIGURATION.has(variable) || NOT_CONFIGURATION_PREFIXES.some((prefix) => variable.startsWith(prefix));
}

function keyOf(name: string): string {
  return name.toLowerCase().replaceAll("_", ".").replaceAll("...", "-").replaceAll("..", "_");
}
