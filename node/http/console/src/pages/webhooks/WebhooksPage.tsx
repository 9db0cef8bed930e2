import { Page } from "@/ui";

export default function WebhooksPage() {
  return <Page title="Webhooks" />;
}
