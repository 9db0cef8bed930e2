import { Page } from "@/ui";

export default function MessagesPage() {
  return <Page title="Messages" />;
}
