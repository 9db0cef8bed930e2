import { Page } from "@/ui";

export default function SendingDomainsPage() {
  return <Page title="Sending domains" />;
}
