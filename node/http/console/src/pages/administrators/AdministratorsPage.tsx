import { Accounts } from "@proto/accounts_pb";
import { useRead } from "@/api";
import { ADMINISTRATOR_TABS } from "@/features/tabs";
import { useParams } from "@/lib";
import { Loaded, Page, Tabs } from "@/ui";
import { AccountTable } from "./AccountTable";
import { AddAccount } from "./accountActions";
import { RevokeCertificate, Revoked } from "./Revoked";
import { AddToken, TokenTable } from "./TokenTable";

export default function AdministratorsPage() {
  const { tab } = useParams();
  const list = useRead(Accounts.method.accountList, {});
  const add =
    tab === "tokens" ? (
      <AddToken accounts={list.data?.accounts ?? []} />
    ) : (
      list.data && <AddAccount accounts={list.data.accounts} />
    );
  const accounts = (
    <Loaded query={list}>
      {(data) =>
        tab === "tokens" ? <TokenTable accounts={data.accounts} /> : <AccountTable list={data} />
      }
    </Loaded>
  );
  return (
    <Page
      title="Administrators"
      description="Who may use this console and the admin API."
      actions={tab === "revoked" ? <RevokeCertificate /> : add}
    >
      <Tabs tabs={ADMINISTRATOR_TABS} />
      {tab === "revoked" ? <Revoked /> : accounts}
    </Page>
  );
}
