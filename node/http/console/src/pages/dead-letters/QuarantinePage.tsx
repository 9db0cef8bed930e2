import { Page } from "@/ui";

export default function QuarantinePage() {
  return <Page title="Quarantine" />;
}
