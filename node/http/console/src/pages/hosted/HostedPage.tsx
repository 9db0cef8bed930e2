import { Page } from "@/ui";

export default function HostedPage() {
  return <Page title="Hosted domains" />;
}
