import { Page } from "@/ui";

export default function ActionsPage() {
  return <Page title="Automatic actions" />;
}
