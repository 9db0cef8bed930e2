import type { DescMethod } from "@bufbuild/protobuf";
import { Accounts } from "@proto/accounts_pb";
import { Doctor } from "@proto/doctor_pb";
import { Hosted } from "@proto/hosted_pb";
import { Mailings } from "@proto/mailing_pb";
import { Secrets } from "@proto/secrets_pb";
import { ApiKeys } from "@proto/users_pb";
import { Webhooks } from "@proto/webhook_pb";
import { parseRoute } from "@/lib";
import { mayCall } from "./roles";
import { useSession } from "./session";

/** Pages and tabs that are useless without a method that viewers may not call. */
const METHODS = new Map<string, DescMethod>([
  ["administrators", Accounts.method.accountList],
  ["doctor", Doctor.method.diagnose],
  ["hosted aliases", Hosted.method.recipientsExport],
  ["hosted recipients", Hosted.method.recipientsExport],
  ["new-mailing", Mailings.method.createMailing],
  ["settings secrets", Secrets.method.secretList],
  ["senders keys", ApiKeys.method.apiKeyList],
  ["webhooks", Webhooks.method.webhookList],
]);

export function methodOfRoute(route: string): DescMethod | undefined {
  const { page, params } = parseRoute(route);
  return METHODS.get(page) ?? METHODS.get(`${page} ${params.tab}`);
}

/** Whether to offer a link to a route. */
export function useMayOpen(): (route: string) => boolean {
  const role = useSession()?.role;
  return (route) => mayCall(role, methodOfRoute(route));
}
