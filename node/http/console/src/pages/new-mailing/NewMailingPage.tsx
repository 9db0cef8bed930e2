import { Page } from "@/ui";

export default function NewMailingPage() {
  return <Page title="new-mailing" />;
}
