/**
 * The two HTTP listeners of a broker, "http" and "registry". Each reads its own `ssl.*` settings from the keys with the prefix
 * `listener.name.NAME.`.
 */
import type { Config, HttpListenerConfig } from "../config.ts";

export const HTTP_LISTENER_NAMES = ["http", "registry"] as const;
export type HttpListenerName = (typeof HTTP_LISTENER_NAMES)[number];

export const HTTP_LISTENER_SETTINGS = { http: "http.listener", registry: "schema.registry.listener" } as const;

export interface NamedHttpListener extends HttpListenerConfig {
  readonly name: HttpListenerName;
  readonly setting: (typeof HTTP_LISTENER_SETTINGS)[HttpListenerName];
}

type HttpListeners = Pick<Config, "httpListener" | "registryListener">;

export function getHttpListener(config: HttpListeners, name: HttpListenerName): HttpListenerConfig | undefined {
  return name === "http" ? config.httpListener : config.registryListener;
}

/** Lists the HTTP listeners that are configured. */
export function listHttpListeners(config: HttpListeners): readonly NamedHttpListener[] {
  return HTTP_LISTENER_NAMES.flatMap((name) => {
    const listener = getHttpListener(config, name);
    return listener === undefined ? [] : [{ ...listener, name, setting: HTTP_LISTENER_SETTINGS[name] }];
  });
}
