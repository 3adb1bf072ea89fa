/** Keeps the logout ticket of single sign-on from the login to the logout, for all tabs. It is encrypted, and useless without its user's session. */
import { apiUrl, tryStorage } from "../kit/kit.ts";

/** The key includes the URL, because several consoles can share a host under different paths. */
const KEY = `logout ${apiUrl("/session/sso")}`;

export const storeLogoutTicket = (ticket: string): void => tryStorage((storage) => storage.setItem(KEY, ticket));
export const getLogoutTicket = (): string => tryStorage((storage) => storage.getItem(KEY)) ?? "";
export const forgetLogoutTicket = (): void => tryStorage((storage) => storage.removeItem(KEY));
