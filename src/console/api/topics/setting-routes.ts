/**
 * The HTTP routes for the settings of topics. Values stay text all the way from the browser to the metadata log, so that no number is
 * rounded.
 */
import { createRoute } from "@hono/zod-openapi";
import { changeConfigs, readConfigs, topicResource } from "../../../client/admin/configs.ts";
import { findRecordLoss, type RecordLoss } from "../../../client/admin/record-loss.ts";
import { findRetentionLoss } from "../../../client/admin/table-loss.ts";
import { findZoneWarning } from "../../../client/admin/topic-zones.ts";
import { getBrokerDefault, getTopicSetting, RESTORE_SETTING, TOPIC_SETTINGS } from "../../../config/topic-settings.ts";
import { type ApiRouter, answers, body, PROBLEMS, TopicPath } from "../api-router.ts";
import { describeSettingKind } from "./setting-kinds.ts";
import { change, listSettings, refuseRowLosses } from "./topic-problems.ts";
import { ChangedSettings, SettingChanges, SettingKinds, TopicSettings } from "./topic-schemas.ts";

function showLoss(loss: RecordLoss | "unknown"): ChangedSettings["loss"] {
  if (loss === "unknown") return { isCounted: false, deleted: "0", compacted: "0", total: "0" };
  return { isCounted: true, deleted: `${loss.deleted}`, compacted: `${loss.compacted}`, total: `${loss.total}` };
}

export function addSettingRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/topic-settings",
      operationId: "listTopicSettingKinds",
      summary: "List the settings that a topic can have",
      responses: { 200: answers(SettingKinds, "The topic settings, in order of name."), ...PROBLEMS },
    }),
    (context) => {
      const names = TOPIC_SETTINGS.map(({ name }) => name).filter((name) => !name.startsWith("internal.") && name !== RESTORE_SETTING);
      return context.json({ items: names.sort().map(describeSettingKind) }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "get",
      path: "/topics/{topic}/settings",
      operationId: "getTopicSettings",
      summary: "List the settings of a topic with their sources and defaults",
      request: { params: TopicPath },
      responses: {
        200: answers(
          TopicSettings,
          "The topic's settings, in order of name. Those that begin with `weir.` are listed only where they are set.",
        ),
        ...PROBLEMS,
      },
    }),
    async (context) => {
      const { kafka, services } = context.var;
      const configs = await kafka.retrying(() => readConfigs(kafka, topicResource(context.req.valid("param").topic)));
      const items = configs.map(({ name, value, source }) => {
        // The default of each topic setting is taken from the broker's configuration, without a further ACL check. That reveals nothing
        // new. DescribeConfigs for the topic gives this user the same value as a config synonym, in the unit of the broker's setting.
        const known = getTopicSetting(name);
        const fallback = source !== "topic" ? value : known === undefined ? null : getBrokerDefault(services.config, known);
        return { ...describeSettingKind(name), value, source, default: fallback };
      });
      return context.json({ items }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "patch",
      path: "/topics/{topic}/settings",
      operationId: "changeTopicSettings",
      summary: "Change or reset settings of a topic",
      request: {
        params: TopicPath,
        body: body(SettingChanges, "The settings to change. Null resets a setting. Settings that are not named stay."),
      },
      responses: {
        200: answers(
          ChangedSettings,
          "All changes were made. After an error or a dry run, none was. `loss` is absent if they delete nothing.",
        ),
        ...PROBLEMS,
      },
    }),
    async (context) => {
      const { kafka } = context.var;
      const { settings, dryRun, acceptDataLoss } = context.req.valid("json");
      const { topic } = context.req.valid("param");
      const changes = listSettings(settings);
      // The records that the new settings would delete are counted before the change, because the change can delete them at once.
      const loss = await findRecordLoss(kafka, topic, changes, {
        getDefault: (setting) => getBrokerDefault(context.var.services.config, setting),
      });
      const tableLoss = await findRetentionLoss(kafka, topic, changes);
      if (!dryRun && !acceptDataLoss) refuseRowLosses([tableLoss]);
      await change(context.var, { settings: Object.keys(settings) }, () => changeConfigs(kafka, topicResource(topic), changes, dryRun));
      return context.json({ warning: (await findZoneWarning(kafka, changes)) ?? null, loss: loss && showLoss(loss), tableLoss }, 200);
    },
  );
}
