import { Admin } from "@proto/admin_pb";
import { Mailings } from "@proto/mailing_pb";
import { SuppressionTable } from "@proto/suppression_pb";
import { Webhooks } from "@proto/webhook_pb";
import { useQuery } from "@tanstack/react-query";
import { read, useMayCall, useOverview, useSession } from "@/api";
import { recall, remember } from "@/lib";

/** The last answer, so that the sidebar does not move after each reload. */
const STORAGE_KEY = "holdfast.pages-in-use";
const POLL_MS = 60_000;
const { webhookList } = Webhooks.method;

async function readPagesInUse(mayListWebhooks: boolean): Promise<string[]> {
  const mailings = read(Mailings.method.listMailings, { limit: 1 }).then(
    (list) => list.mailings.length,
  );
  const uses = {
    mailings,
    // With mailings the list may be long, and is needed in any case.
    suppressions: mailings.then(
      async (any) =>
        any || (await read(SuppressionTable.method.suppressionList, {})).entries.length,
    ),
    webhooks: mayListWebhooks && read(webhookList, {}).then((list) => list.webhooks.length),
    quarantine: read(Admin.method.policyShow, {}).then(async ({ policyText }) => {
      const { readSettings } = await import("@/features/policy/syntax");
      return readSettings(policyText).milters;
    }),
  };
  const answers = await Promise.all(Object.values(uses));
  const paths = Object.keys(uses).filter((_, index) => answers[index]);
  remember(STORAGE_KEY, paths.join());
  return paths;
}

/** The paths of the optional pages whose feature the cluster uses. */
export function usePagesInUse(): string[] {
  const mayListWebhooks = useMayCall(webhookList);
  const { data = recall(STORAGE_KEY)?.split(",") ?? [] } = useQuery({
    queryKey: ["pages in use", mayListWebhooks],
    queryFn: () => readPagesInUse(mayListWebhooks),
    refetchInterval: POLL_MS,
    enabled: Boolean(useSession()),
  });
  return useOverview().data?.hosted ? [...data, "hosted"] : data;
}
