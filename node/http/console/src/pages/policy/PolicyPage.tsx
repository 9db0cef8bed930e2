import { Page } from "@/ui";

export default function PolicyPage() {
  return <Page title="Policy and secrets" />;
}
