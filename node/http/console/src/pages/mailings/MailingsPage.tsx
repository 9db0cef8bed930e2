import { Page } from "@/ui";

export default function MailingsPage() {
  return <Page title="Mailings" />;
}
