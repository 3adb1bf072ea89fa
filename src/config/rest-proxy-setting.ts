/** The setting that chooses how the REST Proxy's routes behave. Its default depends on the cluster (`metadata/maps/cluster-defaults.ts`). */
import { ours } from "./setting.ts";

export const REST_PROXY_MODE = "rest.proxy.mode";
const REST_PROXY_MODES = ["confluent", "weir-0.2"] as const;
export type RestProxyMode = (typeof REST_PROXY_MODES)[number];

export const REST_PROXY_SETTING = {
  ...ours(
    REST_PROXY_MODE,
    "string",
    "confluent",
    "Whether the REST Proxy's routes read decimals, write keys, report errors and name topics as Confluent's proxy does, or as Weir 0.2.0 did. The default is `weir-0.2` in a cluster that was upgraded directly from 0.2.0 or earlier. Set it at run time for the whole cluster, or give all brokers the same value.",
    { values: REST_PROXY_MODES },
  ),
  updateMode: "cluster-wide",
} as const;
