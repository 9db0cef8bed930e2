import { Page } from "@/ui";

export default function StatisticsPage() {
  return <Page title="Statistics" />;
}
