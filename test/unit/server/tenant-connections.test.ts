/** Which connections a tenant may have, with and without a limit. */

import { expect, test } from "bun:test";
import type { TenantLimits } from "../../../src/metadata/maps/tenants.ts";
import { resolveUser } from "../../../src/security/authorizer.ts";
import { TenantConnections } from "../../../src/server/tenant-connections.ts";

interface Open {
  readonly principal: string;
  readonly tenantName: string;
  readonly listenerName: string;
  readonly lastActiveMs: number;
}

/** With `listener`, `max` is the limit of that listener. */
function start(max: number, limits: TenantLimits = {}, listener?: string) {
  const open = new Set<Open>();
  const findFull = () => {
    const connections = [...open].filter(({ listenerName }) => (listener ?? listenerName) === listenerName).length;
    return connections < max ? undefined : { connections, ...(listener && { listener }) };
  };
  const tenants = new TenantConnections<Open>(findFull, (name) =>
    name === "" ? undefined : { name, admins: [], limits, isClosed: false },
  );
  const close = (connection: Open): void => {
    open.delete(connection);
    tenants.forget(connection);
  };
  let nowMs = 0;
  /** Returns the user whose connection was closed. */
  const connect = (user: string, listenerName = "A"): string | undefined => {
    const connection = { ...resolveUser(`User:${user}`), listenerName, lastActiveMs: nowMs++ };
    open.add(connection);
    const closed = tenants.admit(connection)?.closed;
    if (closed !== undefined) close(closed);
    return closed?.principal.slice("User:".length);
  };
  return {
    open,
    connect,
    close,
    connectAll: (users: string) =>
      users
        .split(" ")
        .map((user) => connect(user) ?? "-")
        .join(" "),
  };
}

test("a limit counts all members of one tenant, and a closed connection frees its place", () => {
  const { open, connectAll, close } = start(100, { connections: 2 });
  expect(connectAll("shop.a shop.b shop.c bank.a olga olga olga")).toBe("- - shop.c - - - -");
  close([...open][0]!);
  expect(connectAll("shop.c shop.d")).toBe("- shop.d");
});

test("without a limit, a tenant gets all places but the last, and gives way to others down to half", () => {
  const { connectAll } = start(6);
  expect(connectAll("shop.a shop.b shop.c shop.d shop.e shop.f")).toBe("- - - - - shop.f");
  expect(connectAll("bank.a shop.g olga olga")).toBe("shop.a shop.g shop.b -");
});

test("a full broker closes nothing if no tenant has more than half", () => {
  expect(start(4).connectAll("olga olga olga shop.a")).toBe("- - - -");
});

test("a full listener closes only its own connections", () => {
  const { connect, connectAll } = start(3, {}, "A");
  expect(connect("shop.other", "B")).toBeUndefined();
  expect(connectAll("shop.a shop.b olga")).toBe("- - shop.a");
});
