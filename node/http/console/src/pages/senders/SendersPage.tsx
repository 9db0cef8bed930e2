import { Page } from "@/ui";

export default function SendersPage() {
  return <Page title="Senders" />;
}
