/** The one HTTP application behind HTTP and HTTPS: the API and the pages. It is loaded for the first visitor. */
import { Hono } from "hono";
import { API_PATH, makeApi } from "./api/api.ts";
import type { ApiEnv } from "./api/api-router.ts";
import { ApiProblem, answerProblem } from "./api/problems.ts";
import type { ConsoleServices } from "./console-services.ts";
import type { HttpCaller } from "./http-authenticator.ts";

export type ConsoleApp = (request: Request, caller: HttpCaller) => Response | Promise<Response>;

export function makeConsoleApp(services: ConsoleServices): ConsoleApp {
  const { config, authorizer } = services;
  const isOpen = config.httpListener?.host === "127.0.0.1" && !authorizer.isEnabled && config.listeners.every(({ security }) => !security);
  const app = new Hono<ApiEnv>();
  app.onError((error) => answerProblem(error, services));
  app.route(
    API_PATH,
    makeApi(services, (context, next) => {
      if (!isOpen || context.req.header("origin") !== undefined) throw new ApiProblem(403, "console-off", "the API is not open here");
      context.set("visitor", { principal: "User:ANONYMOUS", remoteAddress: context.env.caller.remote, isValid: () => true });
      return next();
    }),
  );
  return (request, caller) => app.fetch(request, { caller });
}
