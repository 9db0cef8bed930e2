import { useParams } from "@/lib";
import { Page, Tabs } from "@/ui";
import { ApiKeyTable } from "./ApiKeyTable";
import { BlockTable, ClearBlocks } from "./BlockTable";
import { UserPage } from "./UserPage";
import { UserTable } from "./UserTable";
import { AddUser } from "./userActions";

export default function SendersPage() {
  const { name, tab } = useParams();
  if (name) return <UserPage key={name} name={name} />;
  const users = tab === "keys" ? <ApiKeyTable /> : <UserTable />;
  return (
    <Page
      title="Users and keys"
      description="Applications and devices that send mail over SMTP or the HTTP API."
      actions={tab === "blocks" ? <ClearBlocks /> : <AddUser />}
    >
      <Tabs tabs={{ "": "Users", keys: "API keys", blocks: "Login blocks" }} />
      {tab === "blocks" ? <BlockTable /> : users}
    </Page>
  );
}
