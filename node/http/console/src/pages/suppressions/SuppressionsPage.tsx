import { Page } from "@/ui";

export default function SuppressionsPage() {
  return <Page title="Suppressions" />;
}
