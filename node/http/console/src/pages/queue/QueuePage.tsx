import { Page } from "@/ui";

export default function QueuePage() {
  return <Page title="Queue" />;
}
