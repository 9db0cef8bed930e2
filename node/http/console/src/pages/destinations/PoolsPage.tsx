import { Page } from "@/ui";

export default function PoolsPage() {
  return <Page title="pools" />;
}
